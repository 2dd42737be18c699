package incoming_test

import (
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/manager/web/incoming"
)

func TestForm_FailsIfTheClientStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result := make(chan error, 1)
		app := fiber.New()
		app.Post("/", func(c *fiber.Ctx) error {
			_, err := incoming.Form(c, func(_ map[string]string, f incoming.File) error {
				_, err := io.Copy(io.Discard, f)
				return err
			})
			result <- err
			return err
		})
		server := incoming.Server(app)
		server.NoDefaultDate = true // its goroutine would outlive the test
		conn, served := net.Pipe()
		defer conn.Close()
		go func() { _ = server.ServeConn(served) }() // fails when conn is closed
		send := func(text string) {
			_, err := io.WriteString(conn, text)
			require.NoError(t, err)
		}
		send("POST / HTTP/1.1\r\nHost: kiosc\r\nContent-Type: multipart/form-data; boundary=B\r\n" +
			"Transfer-Encoding: chunked\r\n\r\n" +
			"40\r\n--B\r\nContent-Disposition: form-data; name=file; filename=app\r\n\r\n\r\n")
		for range 3 {
			time.Sleep(9 * time.Minute) // of the test's fake clock
			send("1\r\nx\r\n")
		}
		stalled := time.Now()
		require.ErrorIs(t, <-result, os.ErrDeadlineExceeded)
		require.Equal(t, 10*time.Minute, time.Since(stalled))
	})
}
