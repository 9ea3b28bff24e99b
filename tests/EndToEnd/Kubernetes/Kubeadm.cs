using System.Diagnostics;

namespace RaftCluster.Tests.EndToEnd.Kubernetes;

/// <summary>Runs single phases of <c>kubeadm init</c>, which touch nothing outside a folder.</summary>
/// <param name="programs">The folder of Kubernetes' programs.</param>
/// <param name="folder">Where its files go.</param>
internal sealed class Kubeadm(string programs, string folder)
{
    /// <summary>The CA of the store.</summary>
    public string Authority => $"{folder}/pki/etcd/ca.crt";

    /// <summary>The certificate of the nodes, without <c>.crt</c> or <c>.key</c>.</summary>
    public string Server => $"{folder}/pki/etcd/server";

    /// <summary>The certificate that the API server shows, without <c>.crt</c> or <c>.key</c>.</summary>
    public string Client => $"{folder}/pki/apiserver-etcd-client";

    /// <summary>Makes the certificates.</summary>
    public async Task MakeCertificatesAsync()
    {
        foreach (var name in (string[])["etcd-ca", "etcd-server", "apiserver-etcd-client"])
        {
            var (code, said) = await RunAsync("", "certs", name);
            Assert.True(code == 0, said);
        }
    }

    /// <summary>Runs the checks before <c>init</c>. Those about the machine fail, since it has no kubelet.</summary>
    /// <returns>What it printed.</returns>
    public async Task<string> PreflightAsync(string endpoints) =>
        (
            await RunAsync(
                $"""
                etcd:
                  external:
                    endpoints: ["{endpoints.Replace(",", "\", \"", StringComparison.Ordinal)}"]
                    caFile: {Authority}
                    certFile: {Client}.crt
                    keyFile: {Client}.key
                """,
                "preflight",
                "-v=1",
                "--ignore-preflight-errors=IsPrivilegedUser"
            )
        ).Said;

    private async Task<(int Code, string Said)> RunAsync(string etcd, params string[] phase)
    {
        // kubeadm refuses to advertise a loopback address. These phases only write this one, of RFC 5737, into
        // certificates.
        await File.WriteAllTextAsync(
            $"{folder}/kubeadm.yaml",
            $"""
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: InitConfiguration
            localAPIEndpoint:
              advertiseAddress: 192.0.2.1
            nodeRegistration:
              name: localhost
              criSocket: unix://{folder}/none.sock
              imagePullPolicy: Never
            ---
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: ClusterConfiguration
            kubernetesVersion: v1.34.3
            certificatesDir: {folder}/pki
            {etcd}
            """
        );
        var start = new ProcessStartInfo(
            Path.Combine(programs, "kubeadm"),
            ["init", "phase", .. phase, "--config", $"{folder}/kubeadm.yaml"]
        )
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

        // Without a PATH it starts no other program, and without proxies it asks only the nodes.
        start.Environment.Clear();
        start.Environment["PATH"] = "";
        using var process = Process.Start(start)!;
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        try
        {
            await process.WaitForExitAsync().WaitAsync(ControlPlane.Bound);
        }
        finally
        {
            process.Kill();
        }

        return (process.ExitCode, await output + await error);
    }
}
