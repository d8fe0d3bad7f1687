package listindex

import (
	"cmp"
	"math/bits"
	"slices"
)

// bitmap is a sparse set of positions in a list. It holds only the words that are not zero, in
// ascending order. Even a list of 60,000 elements needs fewer than 1,000 words, so an
// intersection takes microseconds even if a tenant has chosen the positions.
type bitmap []word

// word holds wordSize consecutive positions. Bit n stands for the position start+n.
type word struct {
	start int
	bits  uint64
}

const wordSize = 64

// append adds position to b, and returns the result. b must not contain a higher position.
func (b bitmap) append(position int) bitmap {
	bit := position % wordSize
	start := position - bit
	if len(b) == 0 || b[len(b)-1].start != start {
		b = append(b, word{start: start})
	}
	b[len(b)-1].bits |= 1 << bit
	return b
}

// advanceTo drops the words before start from b, and returns the bits of the word at start.
func (b *bitmap) advanceTo(start int) uint64 {
	for len(*b) > 0 && (*b)[0].start < start {
		*b = (*b)[1:]
	}
	if len(*b) == 0 || (*b)[0].start != start {
		return 0
	}
	return (*b)[0].bits
}

// firstInAll returns the lowest position that is in all required bitmaps, and not in excluded. It
// needs at least one required bitmap, and overwrites the items of that slice.
func firstInAll(required []bitmap, excluded bitmap) (position int, found bool) {
	shortest := slices.MinFunc(required, func(a, b bitmap) int { return cmp.Compare(len(a), len(b)) })
	for _, w := range shortest {
		common := w.bits &^ excluded.advanceTo(w.start)
		for i := range required {
			common &= required[i].advanceTo(w.start)
		}
		if common != 0 {
			return w.start + bits.TrailingZeros64(common), true
		}
	}
	return 0, false
}
