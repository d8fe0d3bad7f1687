// This module scrolls the page by one rule: what the user has just focused or caused is in view. It
// stays in view while the page changes around it, until the user scrolls away.

import {$} from './dom.js'

// isInView reports whether the whole element is in the window, and nothing covers it.
function isInView(element) {
  const {left, width, top, bottom} = element.getBoundingClientRect()
  return [top + 1, bottom - 1].every(y => element.contains(document.elementFromPoint(left + width / 2, y)))
}

// reveal scrolls no more than is needed to show the element. If it does not fit, reveal shows its beginning.
export function reveal(element) {
  if (!isInView(element)) element.scrollIntoView({block: 'nearest'})
  if (!isInView(element)) element.scrollIntoView({block: 'start'})
}

// watched returns the element that the user is looking at, as far as the focus tells.
function watched() {
  const focused = document.activeElement
  if (focused == document.body) return null
  return focused.closest('#action') ?? focused
}

// keepView calls change, which draws the page, and then undoes what that did to the user's view.
export function keepView(change) {
  const before = watched(), wasInView = before && isInView(before), top = before?.getBoundingClientRect().top
  const wasSubjectInView = isInView($('#subject')), headerHeight = coveredHeight()
  change()
  const after = watched() // another element if the focused row has moved
  const newHeaderHeight = coveredHeight()
  document.documentElement.style.setProperty('--header', newHeaderHeight + 'px')

  if (!after?.closest('#list')) $('main').style.paddingTop = ''
  else if (wasInView && after.closest('nav')) holdAt(after, top)
  if (wasSubjectInView && newHeaderHeight > headerHeight) reveal($('#subject'))
  if (wasInView && after) reveal(after)
}

// coveredHeight returns the height of the header while it sticks to the top of the window, or 0.
const coveredHeight = () => document.body.dataset.state == 'old' ? $('header').offsetHeight : 0

// holdAt moves an element of the list back to its place in the window. In a narrow window, the
// diagnosis above the list changes its height. If the page cannot scroll up far enough to make up
// for that, a gap remains until the focus leaves the list.
function holdAt(element, top) {
  const moved = element.getBoundingClientRect().top - top
  if (Math.abs(moved) < 1) return
  const target = scrollY + moved - (parseFloat($('main').style.paddingTop) || 0)
  $('main').style.paddingTop = Math.max(0, -target) + 'px'
  scrollTo(scrollX, Math.max(0, target))
}
