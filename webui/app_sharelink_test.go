package webui_test

import (
	"net/http/httptest"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/manager/service/sharing"
	"kiosc/webui"
)

func TestTheLogHasNoSecretOfALink(t *testing.T) {
	t.Parallel()
	app := fiber.New()
	app.Get(sharing.LinkPath+":secret", func(c *fiber.Ctx) error { return c.SendString(webui.PathForLog(c)) })
	answer, err := app.Test(httptest.NewRequest("GET", sharing.LinkPath+"s3cret", nil))
	require.NoError(t, err)
	defer answer.Body.Close()
	text := make([]byte, 100)
	n, _ := answer.Body.Read(text)
	require.Equal(t, sharing.LinkPath+"<masked>", string(text[:n]))
}
