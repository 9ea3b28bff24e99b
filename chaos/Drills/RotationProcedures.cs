using System.Security.Cryptography;

namespace RaftCluster.Chaos.Drills;

/// <summary>The replacement of certificates and tokens. The Debian page has the examples for <c>security.md</c>.</summary>
internal static class RotationProcedures
{
    private const string NewToken = "../start/debian.md#a-new-token";
    private const string NewCa = "../start/debian.md#a-new-ca";
    private const string Renewal = "../start/debian.md#renewing-a-certificate";
    private const string Tokens = "security.md#tokens";

    public static IReadOnlyList<Procedure> All { get; } =
    [
        new("rotate-admin-token", [NewToken], RotateTokenAsync),
        new("rotate-admin-token-manually", [], RotateTokenManuallyAsync),
        new("revoke-tokens", [Tokens], RevokeAsync),
        new("renew-certificates", [Renewal], RenewAsync),
        new("rotate-ca", [NewCa], RotateCaAsync),
        new("rotate-ca-manually", [], RotateCaManuallyAsync),
    ];

    private static async Task RotateTokenAsync(Drill drill)
    {
        var old = drill.Access.AdminToken;
        var rotate = drill.Page(NewToken)["raftctl token rotate"];
        await drill.Rows.WriteDuringAsync(() => drill.Operator.RunAsync(rotate));
        drill.Access.Barred.Add(("administrators' token", old));
    }

    private static async Task RotateTokenManuallyAsync(Drill drill)
    {
        _ = drill
            .Page("security.md#replacing-the-administrators-token")
            .Says("add the new token as the file's second line, move it to the first line, and remove the old token");
        var (old, next) = (drill.Access.AdminToken, RandomNumberGenerator.GetHexString(64));
        var hosts = drill.Hosts.Except([drill.Replica]).ToList();
        await drill.Rows.WriteDuringAsync(async () =>
        {
            await InstallAsync($"{old}\n{next}\n", next, status: 200);

            // Nothing shows the order of a node's tokens, so the file gets a third one, which does show.
            var witness = RandomNumberGenerator.GetHexString(64);
            await InstallAsync($"{next}\n{old}\n{witness}\n", witness, status: 200);
            drill.Operator.Write(Access.AdminFile, $"{next}\n");
            await InstallAsync($"{next}\n", old, status: 401);
        });
        drill.Access.Barred.Add(("administrators' token", old));

        Task InstallAsync(string file, string token, int status)
        {
            hosts.ForEach(host => host.Write("/etc/raftcluster/admin-token", file));
            return Task.WhenAll(
                hosts.Select(host =>
                    drill.UntilAsync(
                        $"{host} has read its token file",
                        async () =>
                            await drill.Api.SendAsAsync(token, "GET", $"{host.Url}/v1/whoami") is var reply
                            && reply.Status == status
                                ? null
                                : reply.ToString()
                    )
                )
            );
        }
    }

    /// <summary>A voter is down during the revocations.</summary>
    private static async Task RevokeAsync(Drill drill)
    {
        var (host, names) = (drill.Pick(drill.Voters), new List<string>());
        foreach (var command in drill.Page(Tokens).Required)
        {
            var words = command.Text.Split(' ');
            if (words[2] == "revoke")
            {
                await host.KillAsync();
            }

            var output = await drill.Operator.RunAsync(command);
            if (words[2] == "create")
            {
                names.Add(words[3]);
                drill.Access.Valid[words[3]] = output.Find($@"\b{words[3]}\.[\w-]{{20,}}");
                await drill.Access.CheckAsync(host);
            }
        }

        names.ForEach(drill.Access.Bar);
        host.Start();
    }

    private static async Task RenewAsync(Drill drill)
    {
        foreach (var host in drill.Hosts)
        {
            foreach (var command in drill.Page(Renewal).Required)
            {
                _ = await drill.Operator.RunAsync(command.For(("n1", host)));
            }
        }

        await PresentTheirCertificatesAsync(drill);
    }

    private static async Task RotateCaAsync(Drill drill)
    {
        var old = drill.Operator.Read(Access.CaFile);
        await drill.Rows.WriteDuringAsync(async () =>
        {
            foreach (var command in drill.Page(NewCa).Required)
            {
                _ = await drill.Operator.RunAsync(command.Plus(Access.AsOperator));
                drill.OtherSite.TrustCluster();
            }
        });
        foreach (var host in drill.Hosts)
        {
            DrillException.ThrowUnless(
                !host.Read("/etc/raftcluster/ca.crt").Contains(old.Trim(), StringComparison.Ordinal),
                $"{host} still trusts the old CA"
            );
        }

        await PresentTheirCertificatesAsync(drill);
    }

    private static async Task RotateCaManuallyAsync(Drill drill)
    {
        var (desk, page) = (drill.Operator, drill.Page("security.md#replacing-the-ca"));
        var old = desk.Read(Access.CaFile);
        _ = await desk.RunAsync("rm -rf new");
        _ = await desk.RunAsync(drill.Page("security.md#after-the-ca-has-expired")["raftctl cert ca"]);
        var next = desk.Read("new/ca.crt");
        await drill.Rows.WriteDuringAsync(async () =>
        {
            _ = page.Says("Give every node a `--tls-ca` file with both CAs");
            await TrustAsync($"{next}\n{old}", count: 2);
            _ = page.Says("Give every node a certificate signed by the new CA");
            desk.Write("certs/ca.key", desk.Read("new/ca.key"));
            await Task.WhenAll(drill.Hosts.Select(drill.Access.ProvisionAsync));
            await PresentTheirCertificatesAsync(drill);
            _ = page.Says("Take the old CA out of the file");
            await TrustAsync(next, count: 1);
        });

        Task TrustAsync(string authorities, int count)
        {
            desk.Write(Access.CaFile, authorities);
            drill.OtherSite.TrustCluster();
            return Task.WhenAll(
                drill.Hosts.Select(host =>
                {
                    host.Write("/etc/raftcluster/ca.crt", authorities);
                    return drill.UntilAsync(
                        $"{host} trusts {count} CAs",
                        async () =>
                            await drill.Api.GetAsync(host, "/v1/node") is var reply
                            && reply.IsOk
                            && reply.Json.GetProperty("certificate").GetProperty("trustedAuthorities").GetArrayLength()
                                == count
                                ? null
                                : reply.ToString()
                    );
                })
            );
        }
    }

    /// <summary>Waits until a new connection to each node gets the certificate that is in the node's file.</summary>
    private static Task PresentTheirCertificatesAsync(Drill drill) =>
        Task.WhenAll(
            drill.Hosts.Select(host =>
                drill.UntilAsync(
                    $"{host} presents its new certificate",
                    async () =>
                        await drill.Api.CertificateOfAsync(host) is var presented
                        && host.Read("/etc/raftcluster/node.crt").Contains(presented, StringComparison.Ordinal)
                            ? null
                            : presented
                )
            )
        );
}
