// Package leading has the rules by which a member gives up leadership or refrains from a campaign. Each rule is a function of a small
// input, without a clock or side effects.
package leading
