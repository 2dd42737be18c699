package webui

import (
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/client"
	"kiosc/manager/service/checks"
)

const (
	acceptRiskPath = "/kioscadmin/checks/accept/"
	reopenRiskPath = "/kioscadmin/checks/reopen/"
)

func (ui *UI) registerChecks(app *fiber.App) {
	app.Get(acceptRiskPath+":check", ui.page(ui.showAcceptRisk))
	app.Post(acceptRiskPath+":check", ui.page(ui.acceptRisk))
	app.Post(reopenRiskPath+":check", ui.page(ui.reopenRisk))
}

// checkRow is a result on the overview.
type checkRow struct {
	checks.Result
	// Badge and BadgeClass show the severity.
	Badge      msg.Text
	BadgeClass string
	// Accept and Reopen are URLs; empty if the action is not possible.
	Accept, Reopen string
	// Decision says who has accepted the risk, and why.
	Decision msg.Text
}

// checkGroup is a folded list of results that need no action.
type checkGroup struct {
	Title msg.Text
	Rows  []checkRow
}

func riskURL(path string, r *checks.Result) string {
	if r.Node == "" {
		return path + r.Code
	}
	return path + r.Code + "?node=" + url.QueryEscape(r.Node)
}

func (p *overviewPage) addChecks(results []checks.Result) {
	rows := make(map[string][]checkRow)
	for _, r := range results {
		row := checkRow{Result: r, Badge: "Info", BadgeClass: "text-bg-secondary"}
		switch r.Severity {
		case client.SeverityCritical:
			row.Badge, row.BadgeClass = "Critical", "text-bg-danger"
		case client.SeverityWarning:
			row.Badge, row.BadgeClass = "Warning", "text-bg-warning"
		}
		if by := r.Accepted; by != nil {
			row.Reopen = riskURL(reopenRiskPath, &r)
			row.Decision = msg.New("Accepted by %s on %s: %s", by.User, msg.Moment(by.At), by.Reason)
		} else if r.Acceptable {
			row.Accept = riskURL(acceptRiskPath, &r)
		}
		rows[r.Status] = append(rows[r.Status], row)
	}
	p.Problems = rows[client.CheckFailed]
	unknown, accepted, passed := rows[client.CheckUnknown], rows[client.CheckAccepted], rows[client.CheckOK]
	p.Folded = []checkGroup{
		{msg.New("Unknown results (%d)", len(unknown)), unknown},
		{msg.New("Accepted risks (%d)", len(accepted)), accepted},
		{msg.New("Passed checks (%d)", len(passed)), passed},
	}
}

func (ui *UI) acceptRiskForm(v *request) (formPage, error) {
	found, err := ui.svc.Checks.Acceptable(v.UserContext(), v.Actor, v.Params("check"), v.Query("node"))
	if err != nil {
		return formPage{}, err
	}
	var problems []msg.Text
	for _, r := range found {
		problems = append(problems, r.Message)
	}
	return formPage{
		frame:   ui.frame(v, "Accept risk"),
		Trail:   []crumb{{"Administration", overviewPath}},
		Warning: msg.Join(" ", problems...),
		Text:    "An accepted risk stays visible. If the check finds another problem, it fails again.",
		Fields:  []field{{Name: "reason", Label: "Reason", Max: checks.MaxReason, Required: true}},
		Action:  riskURL(acceptRiskPath, &found[0]),
		Submit:  "Accept risk",
		Cancel:  overviewPath,
	}, nil
}

func (ui *UI) showAcceptRisk(v *request) error {
	p, err := ui.acceptRiskForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) acceptRisk(v *request) error {
	p, err := ui.acceptRiskForm(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	in := client.AcceptInput{Reason: p.value("reason"), Node: v.Query("node")}
	if _, err := ui.svc.Checks.Accept(v.UserContext(), v.Actor, strings.Clone(v.Params("check")), in); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "The risk was accepted."})
	return v.Redirect(overviewPath)
}

func (ui *UI) reopenRisk(v *request) error {
	err := ui.svc.Checks.Reopen(v.UserContext(), v.Actor, strings.Clone(v.Params("check")),
		strings.Clone(v.Query("node")))
	if err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The risk was reopened."})
	return v.Redirect(overviewPath)
}
