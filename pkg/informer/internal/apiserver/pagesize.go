package apiserver

import (
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// These constants control the page size of a list. The size does not affect memory use, because a
// page is decoded as it arrives. It is limited by time instead, because the API server ends a
// response after 60 seconds. A list starts with the largest page, because only the first page is
// sure to come from the API server's watch cache, and not from etcd. If that page is cut off, the
// later pages are sized to take about pageDuration.
const (
	maxPageSize      = 50_000
	clientGoPageSize = 500
	maxPageGrowth    = 50
	pageDuration     = 30 * time.Second
)

// pageSize holds the number of objects that a list requests at a time.
type pageSize struct {
	limit int64 // the size of the next page
	// ceiling is the size to which later pages can grow.
	ceiling int64
	// hasSucceeded is true once a page of the list has arrived.
	hasSucceeded bool
}

// firstPageSize returns the size for the first page of a list of about expected objects.
func (c Client) firstPageSize(expected int) pageSize {
	// Events have no watch cache, so the API server reads each page from etcd into its memory.
	if group := c.Connection.rest.APIVersion().Group; c.Resource == "events" && (group == "" || group == "events.k8s.io") {
		return pageSize{limit: clientGoPageSize, ceiling: clientGoPageSize}
	}
	return pageSize{limit: max(int64(2*expected), maxPageSize), ceiling: maxPageSize}
}

// afterSuccess returns the size for the next page, given the duration of the previous page. It
// scales the size so that the next page takes about pageDuration.
func (p pageSize) afterSuccess(took time.Duration) pageSize {
	growth := min(pageDuration.Seconds()/took.Seconds(), maxPageGrowth)
	p.limit, p.hasSucceeded = min(int64(float64(p.limit)*growth)+1, p.ceiling), true
	return p
}

// afterError returns the size with which to request a page again. The page has failed with err
// after the given number of items. isRepeated is true unless that is the list's first error.
func (p pageSize) afterError(received int64, err error, isRepeated bool) pageSize {
	switch {
	case apierrors.IsResourceExpired(err):
		// The list has outlasted a compaction, so it needs fewer and larger pages.
		return pageSize{limit: p.limit, ceiling: maxPageSize}
	case received > 0 || apierrors.IsTimeout(err):
		return p.shrinkTo(max(received*3/4, 1)) // in case this page took too long
	case !isRepeated || IsInvalidOrDenied(err) || apierrors.IsTooManyRequests(err) || utilnet.IsConnectionRefused(err):
		return p
	}
	// The page might be too large for a proxy, or for a server that has no watch cache.
	return p.shrinkTo(max(p.limit/10, min(p.limit, clientGoPageSize)))
}

// shrinkTo returns p with a lower limit. The first page can have failed because of an outage, so
// the pages can grow back once. If a later page fails, they stay small.
func (p pageSize) shrinkTo(limit int64) pageSize {
	p.limit = limit
	if p.hasSucceeded {
		p.ceiling = min(p.ceiling, max(limit, clientGoPageSize))
	}
	return p
}
