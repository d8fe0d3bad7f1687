// This module changes the page's state when a response arrives or the user acts, and then has the
// page drawn. It polls debug/pipeline for the stages and the object list, and debug/explain for the
// diagnosis of the selected object.

import {keyIn, linkTo, wasAutomatic, writeAddress} from './address.js'
import {$} from './dom.js'
import {draw} from './draw.js'
import {timeOfDay} from './format.js'
import {enqueue, getExplanation, getPipeline, poll} from './requests.js'
import {keyToSelect, newSelection, state} from './state.js'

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

  const key = keyToSelect(state)
  if (key != state.selection.key) select(key, true)
  // The button that would end the filter disappears with the last object of its verdict.
  if (filter.verdict && !pipeline.Verdicts[filter.verdict]) setFilter({verdict: ''})
}

async function updateExplanation() {
  const {selection} = state
  if (!selection.key) return
  try {
    Object.assign(selection, {explanation: await getExplanation(selection.key), error: null})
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

function select(key, isAutomatic) {
  if (key != state.selection.key) state.selection = newSelection(key, isAutomatic)
  state.selection.isAutomatic = isAutomatic
  writeAddress(state)
  refreshExplanation()
  draw(state)
}

// choose selects an object for the user, and brings its diagnosis into view.
function choose(key) {
  if (key != keyIn(location)) history.pushState(null, '', linkTo(key))
  select(key, false)
  $('aside').focus({preventScroll: true})
  $('aside').scrollIntoView({block: 'nearest'})
}

// chooseBestMatch chooses the object whose key or name the user has typed, or else the first match.
// It sends its own request, because the list can still be the one for an earlier text.
async function chooseBestMatch() {
  const {filter} = state, typed = filter.find.trim()
  const pipeline = await getPipeline(filter).catch(() => null) // the poll reports the failure
  if (filter != state.filter || !pipeline?.Objects.length) return
  const keys = pipeline.Objects.map(d => d.Key), name = key => key.split('/').at(-1)
  choose(keys.includes(typed) ? typed : keys.find(key => name(key) == name(typed)) ?? keys[0])
}

function setFilter(change) {
  state.filter = {...state.filter, offset: 0, ...change}
  refreshPipeline()
  writeAddress(state)
}

async function reconcileNow() {
  const {selection} = state
  select(selection.key, false) // so that the result stays in view
  const report = (style, text) => {
    selection.run = {style, text}
    draw(state)
  }
  report('', `Enqueueing ${selection.key}`)
  try {
    await enqueue(selection.key)
    report('converged', `Enqueued ${selection.key} at ${timeOfDay(Date.now())}`)
  } catch (error) {
    report('broken', `Cannot enqueue ${selection.key}. ${error.message}`)
  }
  refreshExplanation()
}

// Events

$('input').value = state.filter.find
$('input').oninput = event => setFilter({find: event.target.value})
$('input').onkeydown = event => {
  if (event.key == 'Enter') chooseBestMatch()
}
$('#verdicts').onclick = event => {
  const verdict = event.target.closest('button').classList[0]
  setFilter({verdict: verdict == state.filter.verdict ? '' : verdict})
}
$('#previous').onclick = () => setFilter({offset: state.pipeline.Offset - state.pipeline.Limit})
$('#next').onclick = () => setFilter({offset: state.pipeline.Offset + state.pipeline.Limit})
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
onhashchange = () => select(keyIn(location), wasAutomatic())
document.onvisibilitychange = () => {
  refreshPipeline()
  refreshExplanation()
  draw(state)
}
setInterval(() => draw(state), 1000) // data becomes old without any event
