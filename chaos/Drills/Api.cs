using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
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

                // A handshake costs more than all the requests that follow it.
                MaxConnectionsPerServer = 2,
                AllowAutoRedirect = false,
                SslOptions = { RemoteCertificateValidationCallback = IsTrusted },
            }
        )
        {
            Timeout = TimeSpan.FromSeconds(30),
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

    /// <summary>The certificate that a node presents to a new connection, as PEM; or why there is none.</summary>
    public async Task<string> CertificateOfAsync(Host host)
    {
        try
        {
            using var socket = new TcpClient();
            await socket.ConnectAsync(host.Address, new Uri(host.Url).Port);
            await using var tls = new SslStream(socket.GetStream(), leaveInnerStreamOpen: false, IsTrusted);
            await tls.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions { TargetHost = host.Address, AllowTlsResume = false }
            );
            return ((X509Certificate2)tls.RemoteCertificate!).ExportCertificatePem();
        }
        catch (Exception failed) when (failed is SocketException or IOException or AuthenticationException)
        {
            return failed.Message;
        }
    }

    public void Dispose() => _client.Dispose();

    private bool IsTrusted(object sender, X509Certificate? certificate, X509Chain? system, SslPolicyErrors errors)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.CustomTrustStore.ImportFromPem(_drill.Operator.Read(Access.CaFile));
        chain.ChainPolicy.CustomTrustStore.ImportFromPem(_drill.Operator.Read(OtherSite.CaFile));
        return !errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
            && certificate is X509Certificate2 presented
            && chain.Build(presented);
    }
}
