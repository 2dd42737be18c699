import { startAsking } from "./ask";
import { startCopy } from "./copy";
import { startDeploy } from "./deploy";
import { startDetail } from "./detail";
import { startEgress } from "./egress";
import { startFigures } from "./figures";
import { startInsert, startUpload } from "./files";
import { least, startFind } from "./find";
import { startFold } from "./fold";
import { keepFragment } from "./fragment";
import { resume } from "./kept";
import { startList } from "./list";
import { startLobby } from "./lobby";
import { startLogin } from "./login";
import { startNotices } from "./notice";
import { checkAppOrigin, evictWorkers } from "./origin";
import { startPhoto } from "./photo";
import { startPreview } from "./preview";
import { startQuiet } from "./quiet";
import { startSearch } from "./search";
import { startSelection } from "./selection";
import { startShare } from "./share";
import { startSort } from "./sort";
import { startSpec } from "./spec";
import { startTimes } from "./time";
import { guardTyping } from "./unsaved";

const detail = document.getElementById("detail");
if (detail) startDetail(detail);

const login = document.querySelector<HTMLFormElement>("form[action='/login/']");
if (login) startLogin(login);
else if (document.querySelector("form[action='/logout/']")) resume();

if (document.body.dataset.appsElsewhere !== undefined) void evictWorkers();
const appOrigin = document.querySelector<HTMLElement>("[data-app-origin]");
if (appOrigin) void checkAppOrigin(appOrigin);

const lobby = document.getElementById("lobby");
if (lobby) startLobby(lobby);
keepFragment();

for (const part of document.querySelectorAll<HTMLElement>("[data-figures]")) startFigures(part);

const followed = document.querySelector<HTMLElement>("[data-follow]");
if (followed) startList(followed);

if (!document.querySelector("[role=search]")) {
  for (const table of document.querySelectorAll<HTMLTableElement>("main table.stack:not([data-whole])")) {
    startFind(table);
    if (table.tBodies[0].rows.length >= least && !table.querySelector("tbody[data-rows]")) startSort(table);
  }
}
for (const table of document.querySelectorAll<HTMLTableElement>("table[data-find]")) startFind(table);
const projects = document.querySelector<HTMLTableSectionElement>("tbody[data-folds]");
if (projects) startFold(projects);
startNotices();
startTimes();
startSelection();
for (const form of document.querySelectorAll<HTMLFormElement>("form[data-upload]")) startUpload(form);
for (const form of document.querySelectorAll<HTMLFormElement>("form[data-deploy]")) startDeploy(form);
for (const input of document.querySelectorAll<HTMLInputElement>("[data-photo]")) startPhoto(input);
for (const part of document.querySelectorAll<HTMLElement>("[data-insert]")) startInsert(part);

// Menus close like menus do.
const menus = () => document.querySelectorAll<HTMLDetailsElement>("details.menu[open]");
document.addEventListener("click", (e) => {
  for (const menu of menus()) if (!menu.contains(e.target as Node)) menu.open = false;
});
document.addEventListener("keydown", (e) => {
  const menu = (e.target as HTMLElement).closest?.("details.menu[open]");
  if (menu && (e.key === "ArrowDown" || e.key === "ArrowUp")) {
    const items = [...menu.querySelectorAll<HTMLElement>("summary, .dropdown-item")].filter((item) => item.offsetParent);
    const at = items.indexOf(e.target as HTMLElement) + (e.key === "ArrowDown" ? 1 : -1);
    items.at(at % items.length)?.focus();
    e.preventDefault();
  }
  if (e.key !== "Escape") return;
  for (const menu of menus()) {
    menu.open = false;
    menu.querySelector("summary")?.focus();
  }
});

const spec = document.querySelector<HTMLTextAreaElement>("textarea[name=volumes]")?.form;
if (spec) startSpec(spec);

// Otherwise the form could publish another revision than the one that appears selected.
const revision = document.querySelector<HTMLFormElement>("form[data-revision]");
revision?.addEventListener("change", () => {
  document.querySelector("form.publish button")?.setAttribute("disabled", "");
  revision.requestSubmit();
});

const egress = document.querySelector<HTMLFormElement>("form[data-egress]");
if (egress) startEgress(egress);

startAsking();
startShare();
const search = document.querySelector<HTMLAnchorElement>("a[data-search]");
if (search) startSearch(search);
startQuiet();

for (const form of document.querySelectorAll<HTMLFormElement>(".narrow form[method=post]")) guardTyping(form);

for (const button of document.querySelectorAll<HTMLElement>("[data-copy]")) startCopy(button);

for (const button of document.querySelectorAll<HTMLButtonElement>("[data-preview]")) startPreview(button);

document.querySelector<HTMLElement>(".is-invalid")?.focus();
