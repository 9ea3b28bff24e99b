using System.Net;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Adds the current token to every request. If a node rejects it, the token may just have been rotated, so the handler
/// fetches it again and resends the request once if it has changed.
/// </summary>
internal sealed class TokenRefreshHandler(
    HttpMessageHandler inner,
    Func<string?, CancellationToken, ValueTask<string?>> getToken
) : DelegatingHandler(inner)
{
    /// <summary>
    /// Returns the source of the current token; null if the token is fixed. The source takes the token that a node has
    /// just rejected, or null.
    /// </summary>
    /// <exception cref="IOException">The token's file can't be read, or holds none.</exception>
    internal static Func<string?, CancellationToken, ValueTask<string?>>? Of(RaftClusterOptions options)
    {
        if (options.RenewToken is { } renew)
        {
            return new TokenRenewal(renew, options.Time).GetAsync;
        }

        if (options.TokenProvider is { } provider)
        {
            return (_, cancellation) => provider(cancellation);
        }

        if (options.TokenFile is not { } path)
        {
            return null;
        }

        var file = new TokenFile(path, options.Time);
        _ = file.Newest(forceReload: true);
        return (rejected, _) => ValueTask.FromResult<string?>(file.Newest(forceReload: rejected is not null));
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var token = await getToken(null, cancellationToken);
        SetAuthorization(request, token);
        var response = await base.SendAsync(request, cancellationToken);
        if (response.StatusCode is not HttpStatusCode.Unauthorized)
        {
            return response;
        }

        string? reloaded;
        try
        {
            reloaded = await getToken(token ?? "", cancellationToken);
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
        SetAuthorization(request, reloaded);
        return await base.SendAsync(request, cancellationToken);
    }

    private static void SetAuthorization(HttpRequestMessage request, string? token)
    {
        _ = request.Headers.Remove("Authorization");
        if (HeaderText.OrNone(token, "The token") is { } validToken)
        {
            request.Headers.Put("Authorization", $"Bearer {validToken}");
        }
    }
}

/// <summary>A token in a file, which is read again when it may have changed.</summary>
internal sealed class TokenFile(string path, TimeProvider time)
{
    /// <summary>How long a token is cached before its file is read again.</summary>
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
        TokenLines.Of(TextFile.Read(path)).FirstOrDefault().Text ?? throw new IOException($"{path} holds no token.");
}
