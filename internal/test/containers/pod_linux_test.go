package containers

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
)

// pod has the members of a Pod that the kubelet obeys.
type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName, ServiceAccountName  string
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers                    [1]podContainer
		Volumes                       []podVolume
	}
}

type podContainer struct {
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   *struct{ SecretKeyRef struct{ Name, Key string } }
	}
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Ports   []struct {
		Name          string
		ContainerPort int
	}
	LivenessProbe, ReadinessProbe *probe
	SecurityContext               struct{ ReadOnlyRootFilesystem bool }
	VolumeMounts                  []struct {
		Name, MountPath string
		ReadOnly        bool
	}
}

type probe struct {
	HTTPGet   struct{ Path, Port string }
	TCPSocket *struct{ Port string }
}

type podVolume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	Secret                *struct {
		SecretName  string
		DefaultMode os.FileMode
	}
	Projected *struct {
		DefaultMode os.FileMode
		Sources     [1]struct {
			ServiceAccountToken struct {
				Audience, Path    string
				ExpirationSeconds int
			}
		}
	}
}

// files are the contents of a volume, by name.
type files = map[string][]byte

// port returns the number of a named port, or 0.
func (p *pod) port(name string) int {
	for _, port := range p.Spec.Containers[0].Ports {
		if port.Name == name {
			return port.ContainerPort
		}
	}
	return 0
}

// describe fills a pod's volumes, and returns its container's description.
func (k *kubelet) describe(p *pod) (description, error) {
	c := p.Spec.Containers[0]
	d := description{name: p.Metadata.UID, command: c.Command, args: c.Args, readOnly: c.SecurityContext.ReadOnlyRootFilesystem}
	security := p.Spec.SecurityContext
	if security.RunAsUser != 0 {
		d.user = fmt.Sprint(security.RunAsUser, ":", security.RunAsGroup)
	}
	if security.FSGroup != 0 {
		d.group = fmt.Sprint(security.FSGroup)
	}
	dirs := map[string]string{}
	for _, v := range p.Spec.Volumes {
		dir, err := k.fill(p, v)
		if err != nil {
			return d, fmt.Errorf("volume %s: %w", v.Name, err)
		}
		dirs[v.Name] = dir
	}
	for _, m := range c.VolumeMounts {
		d.mounts = append(d.mounts, mount{source: dirs[m.Name], target: m.MountPath, readOnly: m.ReadOnly})
	}
	var err error
	d.env, err = k.environment(p)
	return d, err
}

func (k *kubelet) environment(p *pod) (env []string, err error) {
	c := p.Spec.Containers[0]
	for _, from := range c.EnvFrom {
		secret, err := k.secret(p, from.SecretRef.Name)
		if err != nil {
			return nil, err
		}
		for name, value := range secret {
			env = append(env, name+"="+string(value))
		}
	}
	for _, v := range c.Env {
		if v.ValueFrom != nil {
			secret, err := k.secret(p, v.ValueFrom.SecretKeyRef.Name)
			if err != nil {
				return nil, err
			}
			v.Value = string(secret[v.ValueFrom.SecretKeyRef.Key])
		}
		env = append(env, v.Name+"="+v.Value)
	}
	return env, nil
}

func (k *kubelet) secret(p *pod, name string) (files, error) {
	var secret struct{ Data files }
	err := k.api.call(http.MethodGet, p.Metadata.path("secrets/"+name), nil, &secret)
	return secret.Data, err
}

// fill brings a volume up to date, and returns its directory. Root owns it, so only
// the pod's fsGroup lets another user write there or read a private file.
func (k *kubelet) fill(p *pod, v podVolume) (string, error) {
	group := p.Spec.SecurityContext.FSGroup
	if v.PersistentVolumeClaim != nil {
		claim := p.Metadata.path("persistentvolumeclaims/" + v.PersistentVolumeClaim.ClaimName)
		if err := k.api.call(http.MethodGet, claim, nil, nil); err != nil {
			return "", err
		}
		return k.host.volume(claim, 0, group, os.ModeSetgid|0o775)
	}
	dir, err := k.host.volume(p.Metadata.UID+"/"+v.Name, 0, group, 0o755)
	if err != nil {
		return "", err
	}
	var content files
	var mode os.FileMode
	switch {
	case v.Secret != nil:
		mode = v.Secret.DefaultMode
		content, err = k.secret(p, v.Secret.SecretName)
	case v.Projected != nil:
		mode = v.Projected.DefaultMode
		content, err = k.token(p, v)
	default:
		err = errors.New("the test does not know this kind of volume")
	}
	if err != nil || maps.EqualFunc(content, k.written[dir], slices.Equal) {
		return dir, err
	}
	k.written[dir] = content
	return dir, project(dir, content, mode, group)
}

// token asks the API server for a token that is bound to the pod.
func (k *kubelet) token(p *pod, v podVolume) (files, error) {
	source := v.Projected.Sources[0].ServiceAccountToken
	request := object{"spec": object{
		"audiences":         []string{source.Audience},
		"expirationSeconds": source.ExpirationSeconds,
		"boundObjectRef":    object{"apiVersion": "v1", "kind": "Pod", "name": p.Metadata.Name, "uid": p.Metadata.UID},
	}}
	var response struct{ Status struct{ Token string } }
	err := k.api.call(http.MethodPost, p.Metadata.path("serviceaccounts/"+p.Spec.ServiceAccountName+"/token"), request, &response)
	return files{source.Path: []byte(response.Status.Token)}, err
}

// project writes files as Kubernetes does. Each name is a link through ..data, which
// one rename points at a new directory.
func project(dir string, content files, mode os.FileMode, group int) error {
	version := ".." + rand.Text()
	err := os.Mkdir(filepath.Join(dir, version), 0o755)
	for name, text := range content {
		file := filepath.Join(dir, version, name)
		err = errors.Join(err, os.WriteFile(file, text, mode), os.Chown(file, 0, group))
		linkErr := os.Symlink("..data/"+name, filepath.Join(dir, name))
		if !errors.Is(linkErr, os.ErrExist) {
			err = errors.Join(err, linkErr)
		}
	}
	return errors.Join(err, os.Symlink(version, dir+"/..next"), os.Rename(dir+"/..next", dir+"/..data"))
}
