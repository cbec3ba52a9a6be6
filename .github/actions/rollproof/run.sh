#!/usr/bin/env bash
# Runs `rollproof run` with the Action's inputs, publishes the results, and exits as rollproof did.
# It must work in bash 3.2, which macOS ships.
set -euo pipefail

# GitHub drops a step summary of more than 1 MiB. This leaves room for the note below.
# Source: GitHub Docs, "Workflow commands for GitHub Actions", step isolation and limits.
SUMMARY_LIMIT_BYTES=1000000

# Appends one argument for each line of $2 that is not blank, with $1 in front of it.
add() {
    local line
    while read -r line; do
        [ -z "$line" ] || arguments+=("$1$line")
    done <<<"$2"
}

# A new directory, so that the results of an earlier step are never taken for these.
out=$(mktemp -d "$RUNNER_TEMP/rollproof-results.XXXXXX")
arguments=(run "--write=markdown,sarif" "--out=$out")
if [[ -n $INPUT_CHART$INPUT_SOURCE$INPUT_DESTINATION && $INPUT_ARGS != *--render* ]]; then
    arguments+=(--render)
fi
add --values= "$INPUT_VALUES"
add --release-name= "$INPUT_RELEASE_NAME"
add --namespace= "$INPUT_NAMESPACE"
add --source= "$INPUT_SOURCE"
add --destination= "$INPUT_DESTINATION"
add --to= "$INPUT_TO"
add --strategy= "$INPUT_STRATEGY"
add --facts= "$INPUT_FACTS"
add --baseline= "$INPUT_BASELINE"
add --fail-on= "$INPUT_FAIL_ON"
add --accept= "$INPUT_ACCEPT"
add "" "$INPUT_ARGS"
arguments+=(--)
add "" "$INPUT_CHART"
add "" "$INPUT_MANIFESTS"

status=0
if [[ $INPUT_CHART$INPUT_MANIFESTS =~ [^[:space:]] ]]; then
    ROLLPROOF_IN_ACTION=1 "$PROGRAM" "${arguments[@]}" || status=$?
else
    echo "::error title=rollproof::There is nothing to check. Set the input 'manifests' or 'chart'."
    status=2
fi
echo "exit-code=$status" >>"$GITHUB_OUTPUT"

# rollproof writes result.json last, so the reports beside it are complete.
results=("$out"/*/*/result.json)
if [ ! -f "${results[0]}" ]; then
    echo "rollproof exited with code $status and saved no result. See the step's log." >>"$GITHUB_STEP_SUMMARY"
    exit "$status"
fi

directory=$(dirname "${results[0]}")
{
    # The indentation selects the top-level key. Job containers often have no jq.
    echo "verdict=$(sed -n 's/^  "verdict": "\([a-z]*\)".*/\1/p' "$directory/result.json")"
    echo "sarif=$directory/result.sarif"
    echo "markdown=$directory/summary.md"
} >>"$GITHUB_OUTPUT"

if (($(wc -c <"$directory/summary.md") <= SUMMARY_LIMIT_BYTES)); then
    cat "$directory/summary.md"
else
    head -c "$SUMMARY_LIMIT_BYTES" "$directory/summary.md" | sed '$d'
    printf "\nThis summary is cut short. The Action's output 'markdown' names the whole file.\n"
fi >>"$GITHUB_STEP_SUMMARY"
exit "$status"
