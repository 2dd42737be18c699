//go:build e2e

package e2e_test

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// pasteInto dispatches a paste event at a field of the last variable.
func (b *browser) pasteInto(label, text string) {
	b.Helper()
	eval[bool](b, fmt.Sprintf(`{
		const clipboardData = new DataTransfer();
		clipboardData.setData("text/plain", %q);
		document.querySelector(".variables > :last-child [aria-label=%s]")
			.dispatchEvent(new ClipboardEvent("paste", {clipboardData, cancelable: true}))}`, text, label))
}

func TestContainerForm_PastedVariablesAndPhoto(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)
	b.visit("/containers/create/" + k.Project() + "?blank=true")
	b.do(chromedp.SendKeys("#username", "admin"), chromedp.SendKeys("#password", testbed.Password), submit("#password"))
	b.until("the form is shown", `document.querySelector(".variables")`)
	b.unfold()
	b.do(chromedp.SendKeys("#f-title", "Pasted"), chromedp.SendKeys("#f-repository", "docker pull kiosc/demo:1"),
		chromedp.Click(".variables + div > :first-child"))

	b.pasteInto("Name", "A=1\nB: 2")
	b.until("the invalid line is named", `document.body.innerText.includes("Line 2:")`)
	b.pasteInto("Name", "export A=1\r\nB=“x y”\r\nKEY=\r\n")
	b.until("there are three rows", `document.querySelector(".variables").children.length === 3`)
	b.pasteInto("Value", "-----BEGIN KEY-----\r\nYQ==\r\n-----END KEY-----\r\n")
	b.glance("pasted-variables")
	b.do(submit("#f-title"))
	b.until("the container is created", `location.pathname.startsWith("/containers/detail/")`)
	id := eval[string](b, `location.pathname.split("/").pop()`)
	b.visit("/containers/update/" + id)
	require.JSONEq(t, `{"A": "1", "B": "x y", "KEY": "-----BEGIN KEY-----\nYQ==\n-----END KEY-----\n"}`,
		eval[string](b, `document.getElementById("f-environment").value`))

	b.visit("/containers/picture/" + id)
	b.glance("thumbnail-form")
	eval[bool](b, `{
		const input = document.getElementById("f-file"), list = new DataTransfer();
		document.createElement("canvas").toBlob((photo) => {
			list.items.add(new File([photo, new Uint8Array(20 << 20)], "large.jpg", {type: photo.type}));
			input.files = list.files;
			input.form.requestSubmit();
		}, "image/jpeg");
		true}`)
	b.until("a photo above the upload limit is saved", `location.pathname.startsWith("/containers/detail/")`)
}
