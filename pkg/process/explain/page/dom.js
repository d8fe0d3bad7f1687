// This module writes text and rows into the document. It never parses text as HTML.

import {linkTo} from './address.js'

export const $ = selector => document.querySelector(selector)

// setText replaces only the part of an element's text that has changed, so that the user's text
// selection survives an update.
export function setText(element, text) {
  const node = element.firstChild, old = element.textContent
  if (old == text) return
  if (!node || !text) return void (element.textContent = text)
  const shorter = Math.min(old.length, text.length)
  let start = 0, end = 0
  while (start < shorter && old[start] == text[start]) start++
  while (start + end < shorter && old.at(-1 - end) == text.at(-1 - end)) end++
  node.replaceData(start, old.length - start - end, text.slice(start, text.length - end))
}

// drawRows draws rows inside the element that selector matches. Each row is an object {style, key,
// cells}. If a row has a key, it links to that object. Existing elements are reused, so that an
// update does not lose a click. The keyboard focus stays on the same object even if its row moves.
export function drawRows(selector, rows, tag = 'a') {
  const parent = $(selector)
  const focused = parent.contains(document.activeElement) && document.activeElement.hash
  while (parent.children.length > rows.length) parent.lastChild.remove()
  rows.forEach(({style = '', key, cells}, n) => {
    const row = parent.children[n] || parent.appendChild(document.createElement(tag))
    row.className = style
    if (key) row.href = linkTo(key)
    else row.removeAttribute('href')
    // The rows of the stages change too quickly for the keyboard, and can be too narrow for a name.
    if (!parent.closest('main')) Object.assign(row, {tabIndex: -1, title: cells.join(' ')})
    while (row.children.length > cells.length) row.lastChild.remove()
    cells.forEach((text, n) => {
      setText(row.children[n] || row.appendChild(document.createElement('span')), text)
    })
  })
  if (focused && focused != document.activeElement.hash) {
    Array.from(parent.children).find(row => row.hash == focused)?.focus({preventScroll: true})
  }
}
