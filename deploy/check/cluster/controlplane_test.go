package cluster

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os/exec"
)

const kubeconfig = `apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://127.0.0.1:%s", certificate-authority: apiserver.crt}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: default}}]
`

// startControlPlane starts etcd, the API server with KEDA's resource, and the controllers that create pods.
func (s sandbox) startControlPlane() {
	etcd, peer := "http://127.0.0.1:"+s.freePort(), "http://127.0.0.1:"+s.freePort()
	s.start("etcd", "--data-dir", s.path("etcd"), "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)

	key, err := rsa.GenerateKey(rand.Reader, 2048)
	s.check(err)
	keyFile := s.write("accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	port, token := s.freePort(), rand.Text()
	config := s.write("kubeconfig", fmt.Sprintf(kubeconfig, port, token))
	s.start("kube-apiserver", "--etcd-servers", etcd, "--cert-dir", s.dir, "--secure-port", port,
		"--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--endpoint-reconciler-type=none", // an endpoint cannot be a loopback address
		"--service-cluster-ip-range=10.0.0.0/24", "--anonymous-auth=false",
		"--token-auth-file", s.write("tokens", token+",test,test,system:masters\n"),
		"--service-account-issuer=https://127.0.0.1", "--service-account-key-file", keyFile, "--service-account-signing-key-file", keyFile)
	s.await("the API server", "ok", func() string {
		out, _ := s.command("kubectl", "--kubeconfig", config, "get", "--raw=/readyz").CombinedOutput()
		return string(out)
	})
	s.start("kube-controller-manager", "--kubeconfig", config, "--secure-port=0", "--bind-address=127.0.0.1", "--leader-elect=false",
		"--controllers=deployment,replicaset,job,serviceaccount")

	var keda struct{ Dir string }
	download := exec.Command("go", "-C", s.dir, "mod", "download", "-json", "github.com/kedacore/keda/v2@v2.20.0")
	s.check(json.Unmarshal([]byte(s.output(download)), &keda))
	s.kubectl("create", "-f", keda.Dir+"/config/crd/bases/keda.sh_scaledobjects.yaml")
	s.await("KEDA's resource", "True", func() string {
		return s.kubectl("get", "crd/scaledobjects.keda.sh", "-o",
			`go-template={{range .status.conditions}}{{if eq .type "Established"}}{{.status}}{{end}}{{end}}`)
	})
}

func (s sandbox) kubectl(args ...string) string {
	s.Helper()
	return s.run("kubectl", append(args, "--kubeconfig", s.path("kubeconfig"))...)
}

func (s sandbox) helm(args ...string) string {
	s.Helper()
	return s.run("helm", append(args, "--kubeconfig", s.path("kubeconfig"))...)
}
