// Package browser opens the pages that drills report with, and the page of each member, in a real browser, Debian's chromium without a
// window, and looks whether a person would see what is there to see. Set the flag -screenshots to a directory to look as well.
//
// The tests do not cover browsers other than Chromium, or screen readers other than Orca.
package browser
