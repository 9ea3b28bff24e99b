using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Pairs;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.SignIn;

/// <summary>
/// Compares the processor time of a get with a cached JWT with that of a get with a token. Both callers have the same
/// rights and limits. The cluster is one node, so that no message between nodes hides the difference.
/// </summary>
/// <param name="program">The node.</param>
/// <param name="folder">Where data and logs go; it is removed afterwards.</param>
/// <param name="gets">How many gets a round has.</param>
internal sealed class SignInRun(string program, string folder, int gets)
{
    private const int Connections = 8;
    private const string Row = "/v1/kv/ada/row";

    /// <summary>The callers' limits are counted, but never reached.</summary>
    private const string Limits = """{"requests":2000000000,"readBytes":2000000000,"writeBytes":1000000,"open":64}""";

    /// <summary>Measures, and prints a Markdown table.</summary>
    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">The node did not start, or gave a wrong response.</exception>
    public async Task<int> MeasureAsync(int pairs, CancellationToken stop)
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new IOException("sign-in needs Linux");
        }

        try
        {
            await using var servers = new RaftServers(program, folder) { Count = 1, RequiresTokens = true };
            await servers.StartAsync(stop);
            var (jwt, token) = await CreateCallersAsync(servers, stop);
            List<(double Jwt, double Token)> costs = [];
            for (var pair = -1; pair < pairs; pair++)
            {
                // The order alternates, so that a machine whose speed drifts slows both alike.
                var isJwtFirst = pair % 2 == 0;
                var first = await RunRoundAsync(servers, isJwtFirst ? jwt : token, stop);
                var second = await RunRoundAsync(servers, isJwtFirst ? token : jwt, stop);
                costs.Add(isJwtFirst ? (first, second) : (second, first));
            }

            // The first pair warms the node up.
            costs.RemoveAt(0);
            var ratio = Ratio.Of(costs);
            Console.WriteLine($"| Get | µs with a JWT of {jwt.Length} bytes | with a token | Ratio | 95 % interval |");
            Console.WriteLine("|---|--:|--:|--:|--:|");
            Console.WriteLine(
                $"| linearizable, HTTP/1.1 | {costs.Average(cost => cost.Jwt):F1} | "
                    + $"{costs.Average(cost => cost.Token):F1} | {ratio.Mean:F3} | {ratio.Low:F3} to {ratio.High:F3} |"
            );
            return 0;
        }
        finally
        {
            if (Directory.Exists(folder))
            {
                Directory.Delete(folder, recursive: true);
            }
        }
    }

    private static async Task<(string Jwt, string Token)> CreateCallersAsync(
        RaftServers servers,
        CancellationToken stop
    )
    {
        using var key = RSA.Create(2048);
        var modulus = Base64Url.EncodeToString(key.ExportParameters(includePrivateParameters: false).Modulus);
        await servers.PutAsync(
            "/v1/issuers/bench",
            $$"""
            {"issuer":"https://id.example/realms/bench","audience":"raft","limits":{{Limits}},
             "rules":[{"role":"read","on":["kv/{preferred_username}/"]}],
             "keys":{"keys":[{"kty":"RSA","kid":"1","e":"AQAB","n":"{{modulus}}"}]} }
            """,
            stop
        );
        await servers.PutAsync(Row, $"\"{new string('x', 254)}\"", stop);
        var token = await servers.PutAsync(
            "/v1/tokens/ada",
            $$"""{"role":"read","on":["kv/ada/"],"limits":{{Limits}} }""",
            stop
        );

        // The claims of a usual provider, because the cost grows with a JWT's length.
        var now = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        var claims = $$"""
            {"iss":"https://id.example/realms/bench","aud":"raft","sub":"{{Guid.NewGuid()}}","jti":"{{Guid.NewGuid()}}",
            "iat":{{now}},"exp":{{now + 86_400}},"azp":"web","scope":"openid profile email","groups":["red","blue"],
            "preferred_username":"ada","name":"Ada Lovelace","email":"ada@example.com","email_verified":true}
            """;
        var signed = $"{Encode("""{"alg":"RS256","typ":"JWT","kid":"1"}""")}.{Encode(claims)}";
        var signature = key.SignData(
            Encoding.ASCII.GetBytes(signed),
            HashAlgorithmName.SHA256,
            RSASignaturePadding.Pkcs1
        );
        return ($"{signed}.{Base64Url.EncodeToString(signature)}", token.GetProperty("token").GetString()!);

        static string Encode(string json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json));
    }

    /// <returns>The node's microseconds of processor time for one get.</returns>
    private async Task<double> RunRoundAsync(RaftServers servers, string credential, CancellationToken stop)
    {
        var node = servers.Nodes[0];
        var request = Encoding.ASCII.GetBytes(
            $"GET {Row} HTTP/1.1\r\nHost: {node}\r\nAuthorization: Bearer {credential}\r\n\r\n"
        );
        var each = gets / Connections;
        var before = Processor.Read(servers.ProcessIds, []);
        await Task.WhenAll(
            Enumerable
                .Range(0, Connections)
                .Select(_ =>
                    Task.Factory.StartNew(
                        () => Send(node, request, each, stop),
                        stop,
                        TaskCreationOptions.LongRunning,
                        TaskScheduler.Default
                    )
                )
        );
        return Processor.Read(servers.ProcessIds, []).Since(before).Servers * 1e6 / (each * Connections);
    }

    private static void Send(IPEndPoint node, byte[] request, int count, CancellationToken stop)
    {
        // Exchange takes the request's bytes, so the connection needs no usual request.
        var unused = new Http1Request(new Template(new Rows(1, keySize: 32, valueSize: 256)), static (_, _) => false);
        using var connection = new Http1Connection(node, unused);
        for (var sent = 0; sent < count; sent++)
        {
            stop.ThrowIfCancellationRequested();
            if (connection.Exchange(request, out var body) != 200)
            {
                throw new IOException($"a get failed: {Encoding.UTF8.GetString(body)}");
            }
        }
    }
}
