package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	renderer "github.com/yuin/goldmark/v2/renderer/html"
	"golang.org/x/net/html"
)

// page holds the anchors of a Markdown file, and the distinct targets of its links and images.
type page struct {
	anchors map[string]bool
	targets []string
}

var (
	markdown = parser.New(parser.WithExtensions(extension.NewGFMParser()))
	toHTML   = renderer.New(renderer.WithExtensions(extension.NewGFMHTMLRenderer()), renderer.WithUnsafe())
)

// parsePage renders Markdown and reads the resulting HTML, so links and anchors that are written in HTML need no separate handling.
func parsePage(text []byte) (page, error) {
	var rendered bytes.Buffer
	if err := toHTML.Render(&rendered, text, markdown.Parse(text)); err != nil {
		return page{}, err
	}
	root, err := html.Parse(&rendered)
	if err != nil {
		return page{}, err
	}
	p := page{anchors: map[string]bool{}}
	for n := range root.Descendants() {
		if n.Type == html.ElementNode && slices.Contains([]string{"h1", "h2", "h3", "h4", "h5", "h6"}, n.Data) {
			p.addHeading(n)
		}
		for _, a := range n.Attr {
			switch a.Key {
			case "id", "name":
				p.anchors[a.Val] = true
			case "href", "src":
				if !slices.Contains(p.targets, a.Val) {
					p.targets = append(p.targets, a.Val)
				}
			}
		}
	}
	return p, nil
}

// addHeading adds the anchor that GitHub gives a heading: its text in lower case, without punctuation, and with hyphens for spaces. A
// repeated heading gets the suffix -1, -2 and so on.
func (p page) addHeading(heading *html.Node) {
	var text strings.Builder
	for n := range heading.Descendants() {
		if n.Type == html.TextNode {
			text.WriteString(n.Data)
		}
	}
	slug := strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark):
			return unicode.ToLower(r)
		}
		return -1
	}, text.String())
	anchor := slug
	for i := 1; p.anchors[anchor]; i++ {
		anchor = fmt.Sprintf("%s-%d", slug, i)
	}
	p.anchors[anchor] = true
}
