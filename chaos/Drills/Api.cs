using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Chaos.Drills;

/// <summary>A node's response.</summary>
/// <param name="Status">Its status; 0 if there was no response.</param>
/// <param name="Text">Its body, or why there was no response.</param>
internal sealed record Reply(int Status, string Text)
{
    public bool IsOk => Status is >= 200 and < 300;

    public JsonElement Json => JsonElement.Parse(Text);

    /// <summary>Null if the request succeeded, as <see cref="Drill.UntilAsync"/> expects.</summary>
    public string? Problem => IsOk ? null : ToString();

    public override string ToString() => $"{Status} {Text[..Math.Min(Text.Length, 600)]}";
}

/// <summary>Sends the drill's own requests. It keeps its connections, and trusts the CAs that the operator has now.</summary>
internal sealed class Api : IDisposable
{
    private readonly Drill _drill;
    private readonly HttpClient _client;

    public Api(Drill drill)
    {
        _drill = drill;
        _client = new(
            new SocketsHttpHandler
            {
                UseProxy = false,
                AllowAutoRedirect = false,
                SslOptions = { RemoteCertificateValidationCallback = IsTrusted },
            }
        )
        {
            Timeout = TimeSpan.FromSeconds(15),
        };
    }

    /// <summary>Sends a request once, with a token that may do everything.</summary>
    public Task<Reply> SendAsync(Host to, string method, string path, string? json = null) =>
        SendAsAsync(_drill.Access.TokenFor(to), method, to.Url + path, json);

    public Task<Reply> GetAsync(Host to, string path) => SendAsync(to, "GET", path);

    /// <summary>Repeats a request at the running voters until it succeeds.</summary>
    public async Task<Reply> RequireAsync(string method, string path, string? json = null)
    {
        Reply? reply = null;
        await _drill.UntilAsync(
            $"{method} {path} succeeds",
            async () => (reply = await SendAsync(_drill.AnyVoter, method, path, json)).Problem
        );
        return reply!;
    }

    /// <summary>Sends a request once, with any token or none.</summary>
    public async Task<Reply> SendAsAsync(string? token, string method, string url, string? json = null)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), url)
        {
            Content = json is null ? null : new StringContent(json, Encoding.UTF8, "application/json"),
            Headers = { Authorization = token is null ? null : new("Bearer", token) },
        };
        try
        {
            using var response = await _client.SendAsync(request);
            return new((int)response.StatusCode, await response.Content.ReadAsStringAsync());
        }
        catch (Exception silent) when (silent is HttpRequestException or IOException or TaskCanceledException)
        {
            return new(0, silent.GetBaseException().Message);
        }
    }

    public void Dispose() => _client.Dispose();

    private bool IsTrusted(object sender, X509Certificate? certificate, X509Chain? system, SslPolicyErrors errors)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.CustomTrustStore.ImportFromPem(_drill.Operator.Read(Access.CaFile));
        return !errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
            && certificate is X509Certificate2 presented
            && chain.Build(presented);
    }
}
