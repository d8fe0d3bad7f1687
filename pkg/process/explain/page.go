package explain

import (
	"cmp"
	"embed"
	"net/http"
	"path"
)

// pageFiles holds the web page. page/main.js is the place to start reading its scripts.
//
//go:embed page
var pageFiles embed.FS

// pageTypes holds the content type for each file extension. Package mime would ask the operating
// system, and a browser refuses a script with a wrong type.
var pageTypes = map[string]string{".html": "text/html", ".css": "text/css", ".js": "text/javascript"}

// servePage serves one file of the web page, by default its document.
func servePage(w http.ResponseWriter, r *http.Request) {
	name := cmp.Or(r.PathValue("file"), "index.html")
	content, err := pageFiles.ReadFile("page/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", pageTypes[path.Ext(name)]+"; charset=utf-8")
	// The policy allows no inline script, in case a tenant's text were ever taken for markup.
	w.Header().Set("Content-Security-Policy", "default-src 'self'; img-src data:; frame-ancestors 'none'")
	_, _ = w.Write(content) // fails only if the client disconnected
}
