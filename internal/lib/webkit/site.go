package webkit

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	hashBytes   = 8
	entryModule = "main.mjs"
	loader      = "load.js"
	// spareTries is how many times the spare loader is requested at once. Each request may reach another node.
	spareTries = 8
)

var (
	// hashedName matches HASH/NAME, for the hash of any version.
	hashedName = regexp.MustCompile(fmt.Sprintf(`^[0-9a-f]{%d}/[^/]+$`, 2*hashBytes))
	// staticImport matches an import or a re-export of a file beside the module.
	staticImport = regexp.MustCompile(`(?m)^(?:(?:import|export)\b[^;"]*\bfrom|import) "\./([^"]+)"`)
	// keepsAddress lists the types whose address a browser may store with an installed page.
	keepsAddress = []string{".webmanifest", ".png"}
)

// Site is a Page at its addresses. Each file has two: DIR/HASH/NAME, which the
// document uses and a browser keeps for good, and DIR/NAME, which is revalidated.
type Site struct {
	// Hash depends on all the files, so modules that import each other by
	// relative URLs stay within one version.
	Hash  string
	Index *Resource
	Files map[string]*Resource // by URL path

	prefix string
}

// NewSite serves a page's files below /dir/. The document refers to them as "dir/NAME".
func NewSite(p *Page, dir string) *Site {
	s := &Site{Hash: p.hash(), Files: map[string]*Resource{}, prefix: "/" + dir + "/"}
	s.Index = NewResource(File{p.Index.ContentType, p.document(dir, s.Hash)})
	for name, f := range p.Assets {
		r := NewResource(f)
		s.Files[s.prefix+name] = r
		s.Files[s.prefix+s.Hash+"/"+name] = r.immutable()
	}
	return s
}

// IsHashed reports whether a URL path has the form of a file under a hash, in
// this version or another. If Files lacks it, it must get a 404 that is not cached,
// because another node may have the file.
func (s *Site) IsHashed(urlPath []byte) bool {
	name, ok := bytes.CutPrefix(urlPath, []byte(s.prefix))
	return ok && hashedName.Match(name) && contentTypes[path.Ext(string(name))] != ""
}

func (p *Page) hash() string {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(p.Assets)) {
		h.Write(fmt.Appendf(nil, "%s %x\n", name, sha256.Sum256(p.Assets[name].Body)))
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:hashBytes])
}

// document returns index.html with the hash in its addresses, a preload for each
// module, and both copies of the loader, which load.js explains.
func (p *Page) document(dir, hash string) []byte {
	plain, hashed := dir+"/", dir+"/"+hash+"/"
	var preloads strings.Builder
	for _, name := range p.imported() {
		fmt.Fprintf(&preloads, "\t<link rel=\"modulepreload\" href=\"%s%s\">\n", hashed, name)
	}
	script := fmt.Sprintf(`<script src="%s%s"></script>`, hashed, loader)
	edits := []string{
		"</title>", "</title>\n\t" + script,
		"</head>", preloads.String() + "</head>",
		"</body>", "\t" + spareLoader(plain+loader) + "\n</body>",
	}
	for name := range p.Assets {
		if !slices.Contains(keepsAddress, path.Ext(name)) {
			edits = append(edits, `"`+plain+name+`"`, `"`+hashed+name+`"`)
		}
	}
	return []byte(strings.NewReplacer(edits...).Replace(string(p.Index.Body)))
}

// spareLoader returns markup that the page's own loader removes. If that has
// failed, it fetches the spare, and tells the user what to do should that fail too.
func spareLoader(address string) string {
	frame := "<meta http-equiv=refresh content=3>"
	for try := range spareTries {
		frame += fmt.Sprintf("<script src='%s?%d'></script>", address, try)
	}
	const notice = "Some of this page’s files have not arrived. If it does not start, reload it."
	return fmt.Sprintf(`<aside id="spare-loader" class="card">%s<iframe hidden srcdoc="%s"></iframe></aside>`, notice, frame)
}

// imported returns the modules that main.mjs needs, directly or not.
func (p *Page) imported() []string {
	names := []string{entryModule}
	for i := 0; i < len(names); i++ {
		for _, match := range staticImport.FindAllSubmatch(p.Assets[names[i]].Body, -1) {
			if name := string(match[1]); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names[1:]
}
