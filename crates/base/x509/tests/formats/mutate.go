// Prints mutated PEM texts, requests and certificates with what Go reads in them, one per line:
// the format, the input in hex, and the result. Arguments: the file with the samples, and the number of rounds.
package main

import (
	"bufio"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"
)

var random = rand.New(rand.NewSource(1))

func pick[T any](choices ...T) T { return choices[random.Intn(len(choices))] }

// element is a node of a DER tree. A string that contains DER has children, too.
type element struct {
	tag, content []byte
	children     []*element
	longLength   bool
}

func parse(der []byte) (elements []*element) {
	for len(der) > 0 {
		var raw asn1.RawValue
		rest, err := asn1.Unmarshal(der, &raw)
		if err != nil || raw.Tag > 30 {
			return nil
		}
		e := &element{tag: der[:1], content: raw.Bytes}
		if raw.IsCompound || der[0] == asn1.TagOctetString {
			e.children = parse(raw.Bytes)
		}
		if e.children != nil {
			e.content = nil
		}
		elements, der = append(elements, e), rest
	}
	return elements
}

func encode(elements []*element) (der []byte) {
	for _, e := range elements {
		content := slices.Concat(e.content, encode(e.children))
		length := []byte{byte(len(content))}
		if len(content) > 255 {
			length = []byte{0x82, byte(len(content) >> 8), byte(len(content))}
		} else if len(content) > 127 || e.longLength {
			length = []byte{0x81, byte(len(content))}
		}
		der = slices.Concat(der, e.tag, length, content)
	}
	return der
}

func descendants(e *element) []*element {
	all := []*element{e}
	for _, child := range e.children {
		all = append(all, descendants(child)...)
	}
	return all
}

func anyTag() []byte {
	return []byte(pick("\x00", "\x01", "\x02", "\x03", "\x04", "\x05", "\x06", "\x0c", "\x12", "\x13", "\x14", "\x16",
		"\x17", "\x18", "\x1b", "\x1c", "\x1e", "\x2c", "\x30", "\x31", "\x4c", "\x80", "\x81", "\x82", "\x86", "\x87",
		"\x8c", "\xa0", "\xa3", "\x1f\x0c", "\x1f\x20", "\x3f\x81\x00", "\x1f\x80\x0c"))
}

func anyContent() []byte {
	return []byte(pick("", "\x00", "\x01", "\xff", "\x00\x01", "12 3", "a*&", "a_", "\xe9", "é", "\x00a\x00\x00",
		"\xd8\x00\xdc\x00", "\x55\x04\x03", "\x55\x04\x0a", "\x55\x04\x80\x0a", "\x55\x04\x90\x80\x80\x80\x0a",
		"\x55\x1d\x11", "\x55\x1d\x0e", "\x55\x1d\x63", "2402291200Z", "230229120000Z", "500101000000+0130",
		"20240101000000.5Z", "20240101000000-0000", "0123456789abcdef"))
}

func mutate(der []byte) []byte {
	root := &element{children: parse(der)}
	for range pick(1, 1, 2, 3) {
		all := descendants(root)
		e := pick(all...)
		at := random.Intn(len(e.children) + 1)
		switch random.Intn(9) {
		case 0:
			e.tag = anyTag()
		case 1:
			e.content, e.children = anyContent(), nil
		case 2:
			e.tag, e.content, e.children = anyTag(), anyContent(), nil
		case 3:
			e.children = slices.Insert(e.children, at, &element{tag: anyTag(), content: anyContent()})
		case 4:
			e.children = slices.Insert(e.children, at, &element{tag: pick([]byte{0x30}, []byte{0x31})})
		case 5:
			siblings := parse(encode(e.children))
			e.children = slices.Insert(e.children, at, siblings[min(at, len(siblings)):]...)
		case 6:
			e.children = slices.Delete(e.children, at, min(at+1, len(e.children)))
		case 7:
			e.longLength = true
		case 8:
			e.content = changeByte(e.content)
		}
	}
	if random.Intn(8) == 0 {
		return changeByte(encode(root.children))
	}
	return encode(root.children)
}

func changeByte(bytes []byte) []byte {
	bytes = slices.Clone(bytes)
	if len(bytes) > 0 {
		bytes[random.Intn(len(bytes))] ^= 1 << random.Intn(8)
	}
	return bytes
}

func anyPEM() []byte {
	var parts []string
	for range 3 {
		label := pick("A", "B", "", "A:")
		parts = append(parts, "-----BEGIN ", label, "-----", "\n", pick("", "", "k: v\n", "k:\n\n"),
			pick("", "YWJj\n", "YQ==\n", "YR=\n=\n"), "-----END ", label, "-----", "\n")
	}
	for range random.Intn(5) {
		at := random.Intn(len(parts))
		noise := pick("", " ", "\t", "\r", "\n", "\r\n", "\f", "\v", ":", "=", "-", "x", "-----BEGIN A-----", "-----END A-----")
		parts[at] = pick(noise, noise+parts[at], parts[at]+noise)
	}
	return []byte(strings.Join(parts, ""))
}

func readPEM(text []byte) (result string) {
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return result
		}
		result += fmt.Sprintf("%x %t %x %d;", block.Type, len(block.Headers) > 0, block.Bytes, len(rest))
		text = rest
	}
}

func names(subject pkix.Name, dns []string) string {
	return fmt.Sprintf("%x %x %x", subject.CommonName, strings.Join(subject.Organization, ","), strings.Join(dns, ","))
}

func readRequest(der []byte) string {
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return "error: " + err.Error()
	}
	return fmt.Sprint(names(request.Subject, request.DNSNames), " ", request.IPAddresses, " ", request.CheckSignature())
}

func readCertificate(der []byte) string {
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return "error: " + err.Error()
	}
	return fmt.Sprintf("%s %v %d %d %t %t %d %t %t %t", names(c.Subject, c.DNSNames), c.IPAddresses, c.NotBefore.Unix(),
		c.NotAfter.Unix(), c.IsCA, c.KeyUsage != 0 && c.KeyUsage&x509.KeyUsageCertSign == 0,
		len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage), len(c.UnhandledCriticalExtensions) > 0,
		c.RequireExplicitPolicy != 0 || c.RequireExplicitPolicyZero,
		c.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil)
}

func main() {
	samples, err := os.ReadFile(os.Args[1])
	if err != nil {
		panic(err)
	}
	rounds, err := strconv.Atoi(os.Args[2])
	if err != nil {
		panic(err)
	}

	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	report := func(format string, input []byte, read func([]byte) string) {
		fmt.Fprintf(out, "%s\t%x\t%s\n", format, input, strings.ReplaceAll(read(input), "\n", " "))
	}
	readers := map[string]func([]byte) string{"CERTIFICATE": readCertificate, "CERTIFICATE REQUEST": readRequest}
	for block, rest := pem.Decode(samples); block != nil; block, rest = pem.Decode(rest) {
		report(block.Type, block.Bytes, readers[block.Type])
		for range rounds {
			report(block.Type, mutate(block.Bytes), readers[block.Type])
			report("PEM", anyPEM(), readPEM)
		}
	}
}
