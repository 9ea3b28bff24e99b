using System.Diagnostics;
using System.Text.Json;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Security;

/// <summary>npm's <c>oidc-provider</c> on loopback, as <c>tests/OidcProvider</c> configures it.</summary>
internal sealed class OidcProvider : IDisposable
{
    private const string Ready = "ready ";

    private static readonly string _folder = Path.Combine(Repository.Root, "tests", "OidcProvider");

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly Process _process = Process.Start(
        new ProcessStartInfo("node", [Path.Combine(_folder, "provider.js")])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        }
    )!;

    private OidcProvider() { }

    public string Url { get; private set; } = "";

    /// <summary>Starts it, or skips the test if it is not installed.</summary>
    public static async Task<OidcProvider> StartAsync()
    {
        Assert.SkipUnless(
            Directory.Exists(Path.Combine(_folder, "node_modules", "oidc-provider")),
            "needs Node.js, and 'npm ci' in tests/OidcProvider"
        );
        var provider = new OidcProvider();
        provider.Url = await provider.ReadAsync();
        return provider;
    }

    /// <summary>Gets a JWT. Those of ada last five seconds, and those of bob an hour.</summary>
    public async Task<string> SignInAsync(string user, CancellationToken cancellation = default)
    {
        using var form = new FormUrlEncodedContent([
            new("grant_type", "client_credentials"),
            new("client_id", user),
            new("client_secret", "secret"),
        ]);
        using var response = await _http.PostAsync($"{Url}/token", form, cancellation);
        var body = await response.Content.ReadAsStringAsync(cancellation);
        Assert.True(response.IsSuccessStatusCode, body);
        return JsonElement.Parse(body).GetProperty("access_token").GetString()!;
    }

    /// <summary>Makes it sign with a new key.</summary>
    public async Task RotateAsync()
    {
        await _process.StandardInput.WriteLineAsync();
        await ReadAsync();
    }

    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    public void Dispose()
    {
        Kill();
        _process.Dispose();
        _http.Dispose();
    }

    private async Task<string> ReadAsync()
    {
        while (await _process.StandardOutput.ReadLineAsync().WaitAsync(NodeClient.Hang) is { } line)
        {
            if (line.StartsWith(Ready, StringComparison.Ordinal))
            {
                return line[Ready.Length..];
            }
        }

        throw new IOException($"the provider has ended: {await _process.StandardError.ReadToEndAsync()}");
    }
}
