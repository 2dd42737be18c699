package auth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
)

// URLSeal encrypts private values for the URLs of one session, so that access logs do not reveal them.
type URLSeal struct{ aead cipher.AEAD }

// NewURLSeal returns the seal for a session's secret.
func NewURLSeal(session string) URLSeal {
	mac := hmac.New(sha256.New, []byte(session))
	mac.Write([]byte("kiosc url seal 1"))
	block, _ := aes.NewCipher(mac.Sum(nil))        // fails only for a key of another size
	aead, _ := cipher.NewGCMWithRandomNonce(block) // fails only for another cipher
	return URLSeal{aead}
}

// Seal returns text that needs no escaping in a URL.
func (s URLSeal) Seal(value string) string {
	return base64.RawURLEncoding.EncodeToString(s.aead.Seal(nil, nil, []byte(value), nil))
}

// Open reverses Seal. It reports false for the text of another session.
func (s URLSeal) Open(text string) (string, bool) {
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return "", false
	}
	value, err := s.aead.Open(nil, nil, sealed, nil)
	return string(value), err == nil
}
