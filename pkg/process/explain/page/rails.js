// This module draws the lines that connect the stages, and the dots that move along them.

import {$} from './dom.js'
import {keyOf} from './format.js'

export const priorities = ['High', 'Normal', 'Low', 'Requeue']

// drawn records what is on the screen, so that nothing is drawn twice.
const drawn = {
  layout: '',       // the size and the styles for which the rails were last drawn
  rails: {},        // the SVG paths that connect the stages, by stage
  animatedUntil: 0, // the time up to which events were animated, on the controller's clock
  animatedCount: 0, // the number of animated reconciles, used to assign worker rows in turn
}

// drawRails draws the rails, which are the lines under the rows. They lead from the API server
// through all stages and back. Between two stages, the rails of all rows meet at a junction.
// watchStyles holds the class of each watch's rail.
export function drawRails(watchStyles, workerCount) {
  const area = $('#pipeline').getBoundingClientRect()
  const layout = [area.width, area.height, workerCount, ...watchStyles].join()
  if (layout == drawn.layout) return
  drawn.layout = layout

  const box = selector => {
    const {left, right, top} = $(selector).getBoundingClientRect()
    return {left: left - area.left, right: right - area.left, top: top - area.top}
  }
  const cache = box('#cache div'), queue = box('#queue div'), worker = box('#worker div'), write = box('#status div')
  const rowHeight = 27, y = row => cache.top + rowHeight * (row + 1), bottom = box('#pipeline details').top + 16

  const junction = (before, after) => ({x: (before.right + after.left) / 2, y: y(1)})
  const toQueue = junction(cache, queue), toWorker = junction(queue, worker), toWrite = junction(worker, write)
  const bend = (x1, y1, x2, y2) => `C${(x1 + x2) / 2} ${y1} ${(x1 + x2) / 2} ${y2} ${x2} ${y2}`
  const enter = (from, stage, row) => `M${from.x} ${from.y}` + bend(from.x, from.y, stage.left, y(row)) + `H${stage.right}`
  const leave = (stage, row, to) => bend(stage.right, y(row), to.x, to.y)

  drawn.rails = {
    watch: watchStyles.map((_, row) => `M-16 ${y(row)}H${cache.right}` + leave(cache, row, toQueue)),
    priority: priorities.map((_, row) => enter(toQueue, queue, row) + leave(queue, row, toWorker)),
    worker: Array.from({length: workerCount}, (_, row) => enter(toWorker, worker, row) + leave(worker, row, toWrite)),
    back: enter(toWrite, write, 0) + `q14 0 14 14V${bottom - 14}q0 14 -14 14H-2q-14 0 -14 -14V${y(0)}`,
  }
  const path = (d, style = '') => `<path d="${d}" class="${style}"/>`
  const arrow = `M${queue.left} ${bottom}m0 -4l-7 4l7 4`
  $('#pipeline svg').innerHTML = drawn.rails.watch.map((d, row) => path(d, watchStyles[row])).join('') +
    [...drawn.rails.priority, ...drawn.rails.worker, drawn.rails.back, arrow].map(d => path(d)).join('')
}

// animate shows the watch events and reconciles since the previous call as dots that move along the
// rails. The dots move much more slowly than the real events, so that the user can follow them.
export function animate(watches, outcomes, now, selectedKey) {
  const since = drawn.animatedUntil, rails = drawn.rails
  if (now == since) return
  drawn.animatedUntil = now
  watches.forEach((watch, row) => {
    const delay = Date.parse(watch.LastWatchActivity) - since
    if (delay > 0) sendDot('progressing', delay, [{rail: rails.watch[row], ms: 500}])
  })

  const ended = outcomes.filter(outcome => Date.parse(outcome.StartTime) + outcome.Duration / 1e6 > since)
  const shown = ended.filter((outcome, n) => n >= ended.length - 8 || keyOf(outcome) == selectedKey)
  for (const outcome of shown) {
    const worker = drawn.animatedCount++ % rails.worker.length
    const legs = [{rail: rails.priority[priorities.indexOf(outcome.Priority)], ms: 800}, {rail: rails.worker[worker], ms: 800}]
    if (outcome.Writes) legs.push({rail: rails.back, ms: 1600})
    const style = !outcome.Loop && {success: 'converged', requeue_after: 'progressing'}[outcome.Result] || 'blocked'
    const size = keyOf(outcome) == selectedKey ? 'here' : ''
    sendDot(`${style} ${size}`, Date.parse(outcome.StartTime) - since + 500, legs)
  }
}

// sendDot waits for delay milliseconds, and then moves a dot along each rail in legs.
async function sendDot(style, delay, legs) {
  if (delay > 3000 || matchMedia('(prefers-reduced-motion: reduce), (max-width: 1100px)').matches) return
  const dot = document.createElement('div')
  dot.className = 'dot ' + style
  await new Promise(resolve => setTimeout(resolve, delay))
  $('#pipeline').append(dot)
  for (const {rail, ms} of legs) {
    dot.style.offsetPath = `path("${rail}")`
    await dot.animate({offsetDistance: ['0%', '100%']}, {duration: ms, easing: 'linear'}).finished
  }
  dot.remove()
}
