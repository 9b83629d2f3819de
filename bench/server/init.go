package server

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/testrig/process"
)

// AfterInit is the relay at path, or at Options.Relay if that is empty, on the files that its own
// "sluice init" writes below Server.Dir. grant adds a load's grants to the access file.
func AfterInit(path string, grant func(s *Server, accessFile string) error) Spec {
	return withSettings(path, func(s *Server) (map[string]string, error) {
		// Below --root, the server's certificate is in "/".
		args := []string{"init", "--root", s.Dir, "--domain", "127.0.0.1", "--tls-cert", "/cert.pem", "--tls-key", "/key.pem"}
		if out, err := process.Command(cmp.Or(path, s.options.Relay), args).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("init: %w: %s", err, out)
		}
		text, err := os.ReadFile(filepath.Join(s.Dir, service.Dir, "team.env"))
		if err != nil {
			return nil, err
		}
		variables, err := service.ParseEnvironment(string(text))
		if err != nil {
			return nil, err
		}
		for name, value := range variables {
			if filepath.IsAbs(value) {
				variables[name] = filepath.Join(s.Dir, value)
			}
		}
		return variables, grant(s, variables["SLUICE_ACCESS"])
	})
}

// withSettings gives a relay TLS and the variables of setUp, but leaves its ports to the launcher.
func withSettings(path string, setUp func(*Server) (map[string]string, error)) Spec {
	spec := Sluice()
	spec.Program = Relay(path)
	spec.TLS = true
	spec.Prepare = func(_ context.Context, s *Server) (env []string, _ error) {
		variables, err := setUp(s)
		if err != nil {
			return nil, err
		}
		if variables[config.EnvDomain] != "" { // no build may order a real certificate
			variables["SLUICE_ACME_DIRECTORY"] = "https://" + s.Addr
		}
		for name, value := range variables {
			if !strings.HasSuffix(name, "_PORT") && name != "SLUICE_ADMIN" {
				env = append(env, name+"="+value)
			}
		}
		return env, nil
	}
	return spec
}
