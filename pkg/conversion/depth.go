package conversion

// maxDepth is the deepest nesting that a conversion keeps. The API server stores an object with
// 10,000 levels, but cannot read a response with more, and the response adds levels of its own.
const maxDepth = 9900

// limitDepth returns text with null in place of each object or list that is nested deeper than
// maxDepth. A JSON library would reject the whole text.
func limitDepth(text []byte) []byte {
	if len(text) <= 2*maxDepth {
		return text
	}
	limited := make([]byte, 0, len(text))
	var depth int
	var inString, isEscaped bool
	for _, c := range text {
		switch {
		case isEscaped:
			isEscaped = false
		case inString:
			isEscaped = c == '\\'
			inString = c != '"'
		case c == '"':
			inString = true
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
			if depth == maxDepth {
				limited = append(limited, "null"...)
				continue
			}
		}
		if depth <= maxDepth {
			limited = append(limited, c)
		}
	}
	return limited
}
