namespace RaftCluster.Client;

/// <summary>The source of a token that may change.</summary>
/// <param name="GetAsync">Returns the current token. It takes the token that a node has just rejected, or null.</param>
/// <param name="Peek">
/// Returns the current token without waiting, and starts a renewal that is due. Null if the source can't do that.
/// </param>
internal sealed record TokenSource(
    Func<string?, CancellationToken, ValueTask<string?>> GetAsync,
    Func<string?>? Peek = null
)
{
    /// <summary>The cache in front of <see cref="RaftClusterOptions.RenewToken"/>; null for other sources.</summary>
    internal TokenRenewal? Renewal { get; init; }

    /// <summary>Returns the source that the options name; null if the token is fixed.</summary>
    /// <exception cref="IOException">The token's file can't be read, or holds none.</exception>
    internal static TokenSource? Of(RaftClusterOptions options)
    {
        if (options.RenewToken is { } renew)
        {
            var renewal = new TokenRenewal(renew, options.Time);
            return new(renewal.GetAsync, renewal.Peek) { Renewal = renewal };
        }

        if (options.TokenProvider is { } provider)
        {
            return new(GetAsync: (_, cancellation) => provider(cancellation));
        }

        if (options.TokenFile is not { } path)
        {
            return null;
        }

        var file = new TokenFile(path, options.Time);
        // Read the file now, so that a wrong path fails when the client is created, not at its first call.
        _ = file.Newest(forceReload: true);
        return new(
            GetAsync: (rejected, _) => ValueTask.FromResult<string?>(file.Newest(forceReload: rejected is not null)),
            Peek: () => file.Newest(forceReload: false)
        );
    }
}

/// <summary>
/// Detects that the token of a waiting request has been replaced. A node grants no lock to a request whose token has
/// expired meanwhile, so the request is sent again with each new token.
/// </summary>
/// <param name="peek">Returns the current token.</param>
internal sealed class TokenWatch(Func<string?> peek)
{
    internal static readonly HttpRequestOptionsKey<TokenWatch> Key = new(nameof(TokenWatch));

    private volatile string? _sent;

    /// <summary>Whether the request was sent with another token than the current one.</summary>
    internal bool IsReplaced => _sent is { } sent && peek() != sent;

    internal void Record(string? token) => _sent = token;
}
