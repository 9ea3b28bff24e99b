namespace RaftCluster.Client;

/// <summary>The source of a token that may change.</summary>
/// <param name="get">Implements <see cref="GetAsync"/>.</param>
/// <param name="peek">The value of <see cref="Peek"/>.</param>
internal sealed class TokenSource(Func<string?, CancellationToken, ValueTask<string?>> get, Func<string?>? peek = null)
{
    private readonly Lock _gate = new();
    private volatile SignInPeriod _signIn = new();

    /// <summary>
    /// Returns the current token without waiting, and starts a renewal that is due. Null for
    /// <see cref="RaftClusterOptions.TokenProvider"/>, which may give each caller another token.
    /// </summary>
    internal Func<string?>? Peek => peek;

    /// <summary>The cache in front of <see cref="RaftClusterOptions.RenewToken"/>; null for other sources.</summary>
    internal TokenRenewal? Renewal { get; private init; }

    internal SignInPeriod SignIn => _signIn;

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
            return new(get: (_, cancellation) => provider(cancellation));
        }

        if (options.TokenFile is not { } path)
        {
            return null;
        }

        var file = new TokenFile(path, options.Time);
        // Read the file now, so that a wrong path fails when the client is created, not at its first call.
        _ = file.Newest(forceReload: true);
        return new(
            get: (rejected, _) => ValueTask.FromResult<string?>(file.Newest(forceReload: rejected is not null)),
            peek: () => file.Newest(forceReload: false)
        );
    }

    /// <summary>Returns the current token.</summary>
    /// <param name="rejected">The token that a node has just rejected, or null.</param>
    /// <param name="cancellation">Ends the wait.</param>
    internal ValueTask<string?> GetAsync(string? rejected, CancellationToken cancellation) =>
        get(rejected, cancellation);

    /// <summary>
    /// Whether the current token shows that an owner's user has gone. A callback that fails shows nothing, because the
    /// identity provider may only be down.
    /// </summary>
    internal async ValueTask<bool> HasOtherUserAsync(CallOwner owner, CancellationToken cancellation)
    {
        if (peek is not null)
        {
            return peek() is { } cached && !owner.Allows(cached);
        }

        try
        {
            return !owner.Allows(await get(null, cancellation));
        }
        catch (Exception) when (!cancellation.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>Signs the user out.</summary>
    internal void Forget()
    {
        SignInPeriod ended;
        lock (_gate)
        {
            // In this order, old work never gets the next user's token, and new work never the previous user's.
            ended = _signIn;
            ended.End();
            Renewal?.Forget();
            _signIn = new();
        }

        ended.StopWork();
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
