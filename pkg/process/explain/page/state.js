// This module holds the page's state, from which draw.js draws everything.

import {filterInAddress, keyIn, wasAutomatic} from './address.js'

// maxAge is the age in milliseconds up to which data counts as current.
const maxAge = 8000

// newSelection returns the state of the diagnosis. A response is stored in the selection for which
// it was requested, so the diagnosis, the button and its result always belong to one object.
export function newSelection(key, isAutomatic) {
  return {
    key,               // '' if no object is selected
    isAutomatic,       // whether the page has selected the object, and not the user
    explanation: null, // the latest response of debug/explain
    error: null,       // why the latest request for the explanation has failed
    run: null,         // the result of "Reconcile now", as {style, text, hasFailed}
  }
}

export const state = {
  pipeline: null,     // the latest response of debug/pipeline, which pipeline.go defines
  time: Date.now(),   // when the controller collected that data, on the browser's clock
  error: null,        // why the latest request for debug/pipeline has failed
  examined: 0,        // how many rows the page has asked to have examined
  isSearching: false, // whether the user's latest choice was to type in Find
  filter: filterInAddress(),
  selection: newSelection(keyIn(location), wasAutomatic()),
}

// condition returns how far the page can be trusted:
//
//   {name: 'current'}
//   {name: 'old', since, cause}  the controller has delivered no data after the time since
//   {name: 'unlisted', cause}    the objects cannot be listed
//   {name: 'starting'}           the controller is still filling its caches
//   {name: 'loading'}            the first response is on its way
//
// It depends on the clock, so data becomes old even if no request ever ends.
export function condition({pipeline, time, error}) {
  if (error && !pipeline) return {name: 'unlisted', cause: error.message}
  if (error) return {name: 'old', since: time, cause: error.message}
  if (!pipeline) return {name: 'loading'}
  if (Date.now() - time > maxAge) {
    const cause = pipeline.Age / 1e6 > maxAge - 2000
      ? 'The controller collects this data less often, to leave its CPU to the reconciles.'
      : 'The page is waiting for the controller.'
    return {name: 'old', since: time, cause}
  }
  const {Why, Do} = pipeline.Unlisted
  if (Why) return {name: 'unlisted', cause: Why + '\n' + Do}
  return {name: pipeline.Watches?.some(watch => watch.Syncing) ? 'starting' : 'current'}
}

const refusesRun = verdict => ['paused', 'unknown'].includes(verdict)

// isRunOutdated reports whether a new explanation outdates a failure of "Reconcile now". It does if
// the controller responds again, or if the verdict changes, unless that change is what explains
// the failure.
export function isRunOutdated({run, explanation, error}, {Verdict}) {
  if (!run?.hasFailed) return false
  const before = explanation?.Verdict ?? Verdict
  return error != null || (before != Verdict && (refusesRun(before) || !refusesRun(Verdict)))
}

const needsAttention = d => ['broken', 'blocked', 'retrying'].includes(d.Verdict)

// keyToSelect returns the key that should be selected. The user's choice stays. An automatic
// selection is the best match of the text in Find. Without a text, it moves on to the worst object
// when its own object no longer needs attention.
export function keyToSelect({pipeline, filter, selection: {key, isAutomatic}}) {
  if (key && !isAutomatic) return key
  if (filter.find.trim()) return pipeline.Best
  const candidates = pipeline.Objects.filter(needsAttention)
  return candidates.some(d => d.Key == key) ? key : candidates[0]?.Key ?? key
}
