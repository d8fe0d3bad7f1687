// This module draws the page from its state: the header, the object list and the diagnosis.

import {$, drawRows, setText} from './dom.js'
import {between, interval, number, timeOfDay, withoutGroup} from './format.js'
import {keepView} from './scroll.js'
import {drawStages} from './stages.js'
import {condition} from './state.js'

const verdicts = ['broken', 'blocked', 'paused', 'unknown', 'retrying', 'failed', 'progressing', 'converged']

export const draw = state => keepView(() => drawPage(state))

function drawPage(state) {
  const {pipeline, filter, selection} = state, trust = condition(state)
  const [title, detail = ''] = headline(trust, pipeline)
  document.body.dataset.state = trust.name
  setText($('h1'), title)
  setText($('#process'), detail)
  drawDiagnosis(selection, trust)
  if (!pipeline) return
  const isSimilar = pipeline.Naming == 'part' && pipeline.Best == selection.key
  setText($('#similar'), isSimilar ? 'No object has that name. This is the best match.' : '')
  drawControllers(pipeline)
  drawVerdicts(pipeline, filter)
  drawPaging(pipeline, filter, trust)
  drawObjects(pipeline, selection)
  drawStages(pipeline, selection.key)
}

const total = ({Verdicts}) => Object.values(Verdicts).reduce((sum, n) => sum + n, 0)

// headline returns the page's heading and the text below it. It counts only current data.
function headline({name, since, cause}, pipeline) {
  const resource = pipeline ? withoutGroup(pipeline.Kind) : 'objects'
  switch (name) {
    case 'loading':
      return ['Waiting for the controller']
    case 'old':
      return [`This data is ${interval(Date.now() - since)} old, from ${timeOfDay(since)}`, cause]
    case 'unlisted':
      return [`Cannot list the ${resource}`, cause]
  }
  if (pipeline.Standby.Why) return [pipeline.Standby.Why, pipeline.Standby.Do]
  if (name == 'starting') return ['The controller is starting', 'It is filling its caches.']
  const all = total(pipeline), converged = pipeline.Verdicts.converged ?? 0
  if (all == 0) return [`There are no ${resource}`]
  const part = converged == all ? 'All' : number(converged) + ' of'
  return [`${part} ${number(all)} ${resource} have converged`]
}

function drawControllers({Name, Controllers}) {
  const parent = $('#kinds')
  while (parent.children.length > Controllers.length) parent.lastChild.remove()
  Controllers.forEach((name, n) => {
    const link = parent.children[n] || parent.appendChild(document.createElement('a'))
    link.href = '?kind=' + encodeURIComponent(name)
    link.className = name == Name ? 'here' : ''
    setText(link, name)
  })
}

// drawVerdicts draws the buttons that filter the list. The first class of each is its verdict.
// Each verdict keeps its own button, which stays for as long as it has objects or the focus.
function drawVerdicts({Verdicts}, filter) {
  drawRows('#verdicts', verdicts.map(verdict => ({
    style: verdict + (filter.verdict && filter.verdict != verdict ? ' off' : ''),
    cells: [`${number(Verdicts[verdict])} ${verdict}`],
  })), 'button')
  verdicts.forEach((verdict, n) => {
    const button = $('#verdicts').children[n]
    button.hidden = !Verdicts[verdict] && button != document.activeElement
    button.ariaPressed = verdict == filter.verdict
  })
}

function drawPaging(pipeline, filter, trust) {
  const {Matches, Hidden, Offset, Objects} = pipeline, end = Offset + Objects.length
  const hasPages = Objects.length < Matches, all = total(pipeline)
  const isIncomplete = ['unlisted', 'starting'].includes(trust.name)
  let count = ''
  if (hasPages) count = `${number(Offset + 1)} to ${number(end)} of ${number(Matches)}`
  else if (Matches == 0 && all > 0) count = 'No object matches'
  else if (Matches < all) count = `${number(Matches)} of ${number(all)}`
  else if (isIncomplete) count = 'Objects can be missing from this list'
  if (Hidden && filter.verdict && filter.find.trim()) {
    count = `${Matches ? count + '. ' : ''}The filter “${filter.verdict}” hides ${number(Hidden)} ${Hidden == 1 ? 'match' : 'matches'}`
  }
  if (pipeline.Naming == 'missing' && !isIncomplete) {
    count = 'No object has that name' + (Matches ? `. Similar: ${count || number(Matches)}` : '')
  }
  setText($('#count'), count)
  $('#paging').hidden = !count
  // A disabled button would lose the keyboard focus.
  Object.assign($('#previous'), {hidden: !hasPages, ariaDisabled: Offset == 0})
  Object.assign($('#next'), {hidden: !hasPages, ariaDisabled: end == Matches})
}

function drawObjects({Objects, Now}, selection) {
  drawRows('#found', Objects.map(d => ({
    style: d.Verdict + (d.Key == selection.key ? ' here' : ''),
    key: d.Key,
    cells: ['●', d.Key, d.Why, between(Now, d.Since)],
  })))
}

function drawDiagnosis({key, explanation, error, run}, trust) {
  // An explanation that cannot be renewed stays only if the whole page is marked as old.
  const d = error && trust.name != 'old' ? null : explanation
  $('aside').hidden = !key
  $('#subject').className = d?.Verdict ?? ''
  setText($('#subject'), d ? `${key} ${['converged', 'failed'].includes(d.Verdict) ? 'has' : 'is'} ${d.Verdict}` : key)
  setText($('#why'), d?.Why ?? error?.message ?? 'Waiting for the diagnosis')
  $('#do').className = d?.Do.startsWith('kubectl') ? 'command' : ''
  setText($('#do'), d?.Do ?? '')
  drawRows('#steps', (d?.Steps ?? []).map(step => ({
    style: step.Stage == d.Stage ? d.Verdict : '',
    cells: [step.Mark, step.Stage, step.Text],
  })), 'div')
  $('#run-result').className = run?.style ?? ''
  setText($('#run-result'), run?.text ?? '')
}
