package auth

import (
	"crypto"
	"crypto/rsa"
	"crypto/sha1"
	"crypto/x509"
	"encoding/base64"

	"kiosc/cluster/fault"
)

// The sizes of accepted RSA keys. The upper bound keeps verification cheap, and an approval URL short enough to
// survive single sign-on.
const (
	minKeyBits = 2048
	maxKeyBits = 4096
)

var errPublicKey = fault.New(fault.Invalid, "The public key is not valid. Send an RSA key of 2048 to 4096 bits, as "+
	"base64-encoded DER.")

// ParsePublicKey converts a client's key, which is base64 of PKIX DER, to the form of state.Token.PublicKey.
func ParsePublicKey(text string) ([]byte, error) {
	der, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errPublicKey
	}
	parsed, _ := x509.ParsePKIXPublicKey(der)
	key, ok := parsed.(*rsa.PublicKey)
	if !ok || key.N.BitLen() < minKeyBits || key.N.BitLen() > maxKeyBits {
		return nil, errPublicKey
	}
	// crypto/rsa would reject these only when it verifies a signature, after the user has approved the key.
	if key.N.Bit(0) == 0 || key.E < 3 || key.E%2 == 0 || key.E>>31 != 0 {
		return nil, errPublicKey
	}
	return x509.MarshalPKCS1PublicKey(key), nil
}

// VerifySignature reports whether signature is the key's PKCS #1 v1.5 signature of message. The clients' protocol
// prescribes SHA-1.
func VerifySignature(publicKey []byte, message string, signature []byte) bool {
	key, err := x509.ParsePKCS1PublicKey(publicKey)
	digest := sha1.Sum([]byte(message))
	return err == nil && rsa.VerifyPKCS1v15(key, crypto.SHA1, digest[:], signature) == nil
}

// HashKeyID is the hash under which a token with a public key is stored. The client chooses the ID, so the result is
// one byte longer than HashSecret's and cannot be the hash of any secret.
func HashKeyID(project, id string) []byte {
	return append(HashSecret(project+"\x00"+id), 'k')
}
