using System.Net;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Adds the current access token to every request. If a node responds with 401, the token may just have been rotated,
/// so the handler fetches it again and resends the request once if it has changed. With
/// <see cref="RaftClusterOptions.RenewToken"/> it does the same after 403, because a newer JWT may have more rights.
/// </summary>
internal sealed class TokenRefreshHandler(HttpMessageHandler inner, TokenSource tokens) : DelegatingHandler(inner)
{
    /// <summary>Marks a request that must never get the client's token, not even after a rejection.</summary>
    internal static readonly HttpRequestOptionsKey<bool> KeepsToken = new(nameof(KeepsToken));

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    ) =>
        request.Options.TryGetValue(KeepsToken, out _)
            ? base.SendAsync(request, cancellationToken)
            : SendWithCurrentAsync(request, cancellationToken);

    private async Task<HttpResponseMessage> SendWithCurrentAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        // A request that is sent only once, as for a backup, has no owner yet.
        var owner = request.Options.TryGetValue(CallOwner.Key, out var known) ? known : new CallOwner(tokens);

        // The first argument is the token that a node has rejected, which makes the source fetch a new one.
        var token = await tokens.GetAsync(null, cancellationToken);
        if (!owner.Allows(token))
        {
            return CallOwner.Rejection();
        }

        var response = await SendWithAsync(request, token, cancellationToken);
        var mayHaveNewClaims = response.StatusCode is HttpStatusCode.Forbidden && tokens.Renewal is not null;
        if (response.StatusCode is not HttpStatusCode.Unauthorized && !mayHaveNewClaims)
        {
            return response;
        }

        string? reloaded;
        try
        {
            // Null would mean that nothing was rejected, so a missing token is passed as an empty one.
            reloaded = mayHaveNewClaims
                ? await tokens.Renewal!.GetNewerAsync(cancellationToken)
                : await tokens.GetAsync(token ?? "", cancellationToken);
        }
        catch
        {
            response.Dispose();
            throw;
        }

        if (reloaded is null || reloaded == token)
        {
            return response;
        }

        response.Dispose();
        return owner.Allows(reloaded)
            ? await SendWithAsync(request, reloaded, cancellationToken)
            : CallOwner.Rejection();
    }

    private Task<HttpResponseMessage> SendWithAsync(
        HttpRequestMessage request,
        string? token,
        CancellationToken cancellation
    )
    {
        _ = request.Headers.Remove("Authorization");
        // OrNone returns null for a blank token, and throws for characters that a header can't carry.
        if (HeaderText.OrNone(token, "The token") is { } validToken)
        {
            request.Headers.Put("Authorization", $"Bearer {validToken}");
        }

        // A request that waits for a lock is resent when its token is replaced, so it must know which one it had.
        if (request.Options.TryGetValue(TokenWatch.Key, out var watch))
        {
            watch.Record(token);
        }

        return base.SendAsync(request, cancellation);
    }
}

/// <summary>A token in a file, which is read again when it may have changed.</summary>
internal sealed class TokenFile(string path, TimeProvider time)
{
    private static readonly TimeSpan _cacheDuration = TimeSpan.FromSeconds(1);

    private sealed record Reading(string Token, long At);

    private volatile Reading? _last;

    /// <summary>Returns the token, or the previous one while the file can't be read, as during a rotation.</summary>
    /// <exception cref="IOException">No token has ever been read from the file.</exception>
    internal string Newest(bool forceReload)
    {
        if (_last is { } known && !forceReload && time.GetElapsedTime(known.At) < _cacheDuration)
        {
            return known.Token;
        }

        try
        {
            _last = new Reading(Read(path), time.GetTimestamp());
        }
        catch (Exception failed) when (_last is not null && failed is IOException or UnauthorizedAccessException)
        {
            _last = _last with { At = time.GetTimestamp() };
        }

        return _last.Token;
    }

    /// <summary>Reads the first line that is not a comment. A node's token file may have more lines.</summary>
    internal static string Read(string path) =>
        TokenLines.Of(TextFile.Read(path)).FirstOrDefault().Text ?? throw new IOException($"{path} contains no token.");
}
