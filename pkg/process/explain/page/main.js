// This module changes the page's state when a response arrives or the user acts, and then has the
// page drawn. It polls debug/pipeline for the stages and the object list, and debug/explain for the
// diagnosis of the selected object.
//
// Back undoes the user's last choice: an object, a verdict, a page of the list, or a search. A
// search lasts from its first letter until Enter. What the page changes by itself is no choice.

import {filterInAddress, keyIn, wasAutomatic, writeAddress} from './address.js'
import {$} from './dom.js'
import {draw} from './draw.js'
import {timeOfDay} from './format.js'
import {enqueue, getExplanation, getPipeline, poll} from './requests.js'
import {reveal} from './scroll.js'
import {isRunOutdated, keyToSelect, newSelection, state} from './state.js'

// These pauses are in milliseconds. BenchmarkPage in page_bench_test.go uses the same values.
const refreshPipeline = poll(updatePipeline, 500)
const refreshExplanation = poll(updateExplanation, 3000)
poll(examineNextRow, 1000)

// Responses

async function updatePipeline() {
  const {filter} = state, sent = Date.now()
  try {
    const pipeline = await getPipeline(filter)
    // The time of the request errs on the old side, however long the response was under way.
    Object.assign(state, {time: sent - pipeline.Age / 1e6, error: null})
    acceptPipeline(pipeline, filter)
  } catch (error) {
    state.error = error
  }
  draw(state)
}

// acceptPipeline stores the response for a filter, and lets the selection and the filter follow it.
function acceptPipeline(pipeline, filter) {
  const selectedRow = () => {
    const d = state.pipeline?.Objects.find(d => d.Key == state.selection.key)
    return [d?.Verdict, d?.Why].join()
  }
  const before = selectedRow()
  state.pipeline = pipeline
  if (selectedRow() != before || state.selection.error) refreshExplanation()
  if (filter != state.filter) return // the response for the current filter comes next

  const key = keyToSelect(state)
  if (key != state.selection.key) select(key, true)
  // The button that would end the filter disappears with the last object of its verdict.
  if (filter.verdict && !pipeline.Verdicts[filter.verdict]) setFilter({verdict: ''}, false)
}

async function updateExplanation() {
  const {selection} = state
  if (!selection.key) return
  try {
    const explanation = await getExplanation(selection.key)
    if (isRunOutdated(selection, explanation)) selection.run = null
    Object.assign(selection, {explanation, error: null})
  } catch (error) {
    selection.error = error
  }
  draw(state)
}

// examineNextRow asks for the diagnosis of one progressing object in the list, each in its turn.
// Only such a request looks at the object's pods. The controller remembers what it has found, so
// the row then agrees with the diagnosis.
async function examineNextRow() {
  const rows = state.pipeline?.Objects.filter(d => d.Verdict == 'progressing' && d.Stage == 'status') ?? []
  if (!rows.length) return
  const {Key} = rows[state.examined++ % rows.length]
  await getExplanation(Key).catch(() => null) // updatePipeline reports a controller that is down
}

// Actions

function select(key, isAutomatic, isChoice = false) {
  if (key != state.selection.key) {
    state.selection = newSelection(key, isAutomatic)
    $('aside').scrollTop = 0
  }
  state.selection.isAutomatic = isAutomatic
  writeAddress(state, isChoice)
  refreshExplanation()
  draw(state)
}

// choose selects an object for the user, and brings its diagnosis into view. Without a key, it shows
// the line that says why there is no object.
function choose(key, isChoice = true) {
  state.isSearching = false
  select(key, false, isChoice)
  if (key) $('aside').focus({preventScroll: true})
  draw(state) // the layout depends on the focus
  reveal($(key ? 'aside' : '#paging'))
}

function search(find) {
  setFilter({find}, !state.isSearching)
  state.isSearching = true
}

function chooseFilter(change) {
  state.isSearching = false
  setFilter(change, true)
}

// chooseBestMatch chooses the object whose key or name the user has typed, or else the best match
// if there is one. It sends its own request, because the list can still be for an earlier text.
async function chooseBestMatch() {
  const {filter, selection} = state
  const pipeline = await getPipeline(filter).catch(() => null) // the poll reports the failure
  const hasChosenAnother = state.selection != selection && !state.selection.isAutomatic
  if (!pipeline || filter != state.filter || hasChosenAnother) return
  acceptPipeline(pipeline, filter)
  choose(pipeline.Best, !state.isSearching)
}

// showAddress makes the page follow an address that the browser has changed, as for Back.
function showAddress() {
  state.isSearching = false
  state.filter = filterInAddress()
  $('input').value = state.filter.find
  refreshPipeline()
  select(keyIn(location), wasAutomatic())
}

function turnPage(button, direction) {
  const {Offset, Limit} = state.pipeline
  if (button.ariaDisabled != 'true') chooseFilter({offset: Math.max(0, Offset + direction * Limit)})
}

function setFilter(change, isChoice) {
  state.filter = {...state.filter, offset: 0, ...change}
  refreshPipeline()
  writeAddress(state, isChoice)
}

async function reconcileNow() {
  const {selection} = state
  select(selection.key, false) // so that the result stays in view
  const {key} = selection, run = selection.run = {} // a later click replaces it
  const report = (style, text, hasFailed = false) => {
    Object.assign(run, {style, text, hasFailed})
    draw(state)
  }
  report('', `Waiting for the controller to enqueue ${key}`)
  $('#run').focus({preventScroll: true}) // Safari does not focus a button on a click
  reveal($('#action'))
  try {
    await enqueue(key)
    report('converged', `Enqueued ${key} at ${timeOfDay(Date.now())}`)
  } catch ({message, refusal}) {
    if (refusal == null) report('retrying', `Cannot tell whether ${key} was enqueued. ${message}`, true)
    else report('broken', `Cannot enqueue ${key}: ${refusal || message}`, true)
  }
  refreshExplanation()
}

// Events

$('input').value = state.filter.find
$('input').oninput = event => search(event.target.value)
$('input').onkeydown = event => {
  if (event.key == 'Enter') chooseBestMatch()
}
$('#verdicts').onclick = event => {
  const verdict = event.target.closest('button').classList[0]
  chooseFilter({verdict: verdict == state.filter.verdict ? '' : verdict})
}
$('#previous').onclick = () => turnPage($('#previous'), -1)
$('#next').onclick = () => turnPage($('#next'), 1)
$('#run').onclick = reconcileNow
$('aside').onkeydown = event => {
  if (event.key == 'Escape') $('#found .here')?.focus()
}
onclick = event => {
  const link = event.target.closest('a[href^="#"]')
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return
  event.preventDefault()
  choose(keyIn(link))
}
for (const details of document.querySelectorAll('details')) {
  details.ontoggle = () => {
    if (details.open) reveal(details.querySelector('p'))
  }
}
onpopstate = showAddress
document.onvisibilitychange = () => {
  refreshPipeline()
  refreshExplanation()
  draw(state)
}
setInterval(() => draw(state), 1000) // data becomes old without any event
