using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>The result of a fetch: either the keys, or why there are none.</summary>
internal readonly record struct FetchedKeys(KeySet? Keys, string? Failure)
{
    /// <summary>Whether the provider's JWKS lists nothing at all.</summary>
    public bool IsEmpty { get; init; }

    /// <summary>
    /// Treats an empty list as a failed fetch, so that the known keys stay. A provider that has just started may not
    /// have loaded its keys yet.
    /// </summary>
    public FetchedKeys FailedIfEmpty() => IsEmpty ? new(Keys: null, "the provider lists no key") : this;
}

/// <summary>
/// Fetches the public keys of an issuer (an identity provider whose JWTs are accepted) over HTTP. It connects only
/// where the allow list permits, follows no redirect, uses no proxy, and sends no credentials.
/// </summary>
/// <param name="allowed">The hosts from which keys may be fetched.</param>
internal sealed class KeyFetcher(HostAllowList allowed, TimeProvider time)
{
    public const int MaxResponseLength = 256 << 10;

    private readonly AddressGuard _guard = new(allowed, HostResolver.Issuers.ResolveAsync);

    /// <summary>How long a fetch may take, including discovery.</summary>
    public static TimeSpan Timeout { get; } = TimeSpan.FromSeconds(5);

    /// <summary>Rejects a definition that can never have a key, without connecting anywhere.</summary>
    /// <returns>The error; null if the definition is usable.</returns>
    public Problem? Check(IssuerDefinition issuer)
    {
        if (issuer.Keys is { } given)
        {
            return given.Keys.IsEmpty ? Problem.Malformed("keys", $"keys can't be used: {given.Error}") : null;
        }

        if (issuer.Ca is { } pem && ReadAuthorities(pem).Count == 0)
        {
            return Problem.Malformed("ca", "ca has no certificate in PEM form");
        }

        // Without keysUrl, the fetch starts at the issuer's own URL, the value of iss.
        var field = issuer.KeysUrl is null ? "issuer" : "keysUrl";
        var error = UrlOf(issuer.KeysUrl ?? issuer.Iss) is { } url ? allowed.Validate(url) : "it is not an https URL";
        return error is null
            ? null
            : Problem.Malformed(
                field,
                $"the signing keys can't be fetched from {field}, so correct it or specify keys: {error}"
            );
    }

    /// <summary>Fetches the keys. A definition that has keys gets those.</summary>
    /// <param name="timeout">A limit that applies if it is shorter than <see cref="Timeout"/>.</param>
    /// <param name="cancellation">Ends the fetch as a failure.</param>
    public async Task<FetchedKeys> FetchAsync(IssuerDefinition issuer, TimeSpan timeout, CancellationToken cancellation)
    {
        if (issuer.Keys is { } given)
        {
            return new(given, Failure: null);
        }

        using var limit = new TimeLimit(timeout < Timeout ? timeout : Timeout, time, cancellation);
        using var http = new HttpMessageInvoker(CreateHandler(issuer.Ca, limit.Token));
        try
        {
            var url = issuer.KeysUrl ?? await DiscoverAsync(http, issuer.Iss, limit.Token);
            var jwks = await GetAsync(http, url, limit.Token);
            return KeySet.Parse(jwks, out var keys) is { } fault
                ? new(Keys: null, $"{Jwt.Quote(url)} {fault.Detail}")
                : new(keys, Failure: null) { IsEmpty = jwks.GetProperty("keys").GetArrayLength() == 0 };
        }
        catch (FetchException failed)
        {
            return new(Keys: null, failed.Message);
        }
    }

    /// <summary>Finds the URL of the keys by OpenID Connect discovery, or else by that of RFC 8414.</summary>
    private static async Task<string> DiscoverAsync(HttpMessageInvoker http, string iss, CancellationToken limit)
    {
        JsonElement found;
        try
        {
            found = await GetAsync(http, $"{iss.TrimEnd('/')}/.well-known/openid-configuration", limit);
        }
        catch (FetchException usual) when (UrlOf(iss) is { } url)
        {
            var path = $"/.well-known/oauth-authorization-server{url.AbsolutePath.TrimEnd('/')}";
            try
            {
                found = await GetAsync(http, url.GetLeftPart(UriPartial.Authority) + path, limit);
            }
            catch (FetchException)
            {
                throw new FetchException(usual.Message);
            }
        }

        return found.Text("issuer") == iss
            ? found.Text("jwks_uri") ?? throw new FetchException("the provider's discovery document has no jwks_uri")
            : throw new FetchException(
                $"the provider reports its issuer as {Jwt.Quote(found.Text("issuer"))}, not '{iss}'"
            );
    }

    private static async Task<JsonElement> GetAsync(HttpMessageInvoker http, string address, CancellationToken limit)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, UrlOf(address) ?? throw Failed("it is not a URL"));
        request.Headers.TryAddWithoutValidation("Accept", "application/json, application/jwk-set+json");
        request.Headers.TryAddWithoutValidation("User-Agent", $"raftcluster/{Product.Version}");
        try
        {
            using var response = await http.SendAsync(request, limit);
            if ((int)response.StatusCode is var status and not 200)
            {
                throw Failed(
                    $"the status is {status}{(status is >= 300 and < 400 ? ", and no redirect is followed" : "")}"
                );
            }

            // The handler removes the encodings that it has undone.
            if (response.Content.Headers.ContentEncoding.FirstOrDefault(static name => name != "identity") is { } other)
            {
                throw Failed($"the response has the Content-Encoding {Jwt.Quote(other)}, which is not supported");
            }

            await response.Content.LoadIntoBufferAsync(MaxResponseLength, limit);
            return ForeignJson.ParseDocument(await response.Content.ReadAsByteArrayAsync(limit))
                ?? throw Failed("the response is not JSON");
        }
        catch (InvalidDataException)
        {
            throw Failed("the response's compressed data is corrupt");
        }
        catch (Exception failed)
            when (failed is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            throw Failed(limit.IsCancellationRequested ? "the request timed out" : Explain(failed));
        }

        FetchException Failed(string reason) => new($"{Jwt.Quote(address)} can't be fetched: {reason}");
    }

    /// <summary>
    /// Describes a failure by a text that is the same at each attempt. The text is stored in the issuer's row, so each
    /// change of it costs a write.
    /// </summary>
    private static string Explain(Exception failed) =>
        (failed.InnerException, (failed as HttpRequestException)?.HttpRequestError) switch
        {
            (AddressRejectedException rejected, _) => rejected.Message,
            (SocketException socket, _) => socket.Message,
            (_, HttpRequestError.SecureConnectionError) =>
                "TLS failed; for a private CA, put its certificate in the field ca. "
                    + "The server must also send its intermediate CAs",
            (_, HttpRequestError.ConfigurationLimitExceeded) =>
                $"the response has more than {MaxResponseLength >> 10} KiB",
            _ => "the response is incomplete, or not HTTP",
        };

    private SocketsHttpHandler CreateHandler(string? ca, CancellationToken limit)
    {
        var handler = OutboundHttp.CreateHandler((context, _) => _guard.ConnectAsync(context, time, limit));
        handler.AutomaticDecompression = DecompressionMethods.GZip | DecompressionMethods.Deflate;
        handler.ActivityHeadersPropagator = null;
        handler.SslOptions.CertificateChainPolicy = LocalTls.Policy(ca is null ? null : ReadAuthorities(ca));
        return handler;
    }

    /// <summary>Parses certificates in PEM form. The result is empty if the text is invalid.</summary>
    private static X509Certificate2Collection ReadAuthorities(string pem)
    {
        try
        {
            X509Certificate2Collection authorities = [];
            authorities.ImportFromPem(pem);
            return authorities;
        }
        catch (CryptographicException)
        {
            return [];
        }
    }

    private static Uri? UrlOf(string text) =>
        UrlText.TryParse(text, out var url) && url is { Scheme: "http" or "https", UserInfo: "" } ? url : null;

    private sealed class FetchException(string message) : Exception(message);
}
