# shellcheck shell=sh
if [ "$PWD" = / ]; then
  cd "$(mktemp -d)" && MAIN_FILE=index.qmd
  printf "%s\n" --- "server: shiny" "engine: knitr" --- "This app has no code yet. Deploy a folder to it." > index.qmd
fi
cd "./$(dirname "./$MAIN_FILE")" || exit
! grep -qs renv/activate.R .Rprofile || { mkdir -p renv && touch -a renv/activate.R; }
exec quarto serve "./$(basename "./$MAIN_FILE")" --host 0.0.0.0 --port "$CONTAINER_PORT"
