namespace RaftCluster.Client;

/// <summary>
/// The user of <see cref="RaftClusterOptions.RenewToken"/> until the next <see cref="RaftClusterClient.ForgetToken"/>.
/// </summary>
internal sealed class SignInPeriod : CallOwner
{
    // Null until the period ends, and empty if it had no token.
    private volatile string? _lastToken;
    private WriteBatcher? _batcher;

    internal void End(string? lastToken) => _lastToken = lastToken ?? "";

    internal override bool Allows(string? token, bool isWrite) =>
        _lastToken is not { } last || (token is not null && UserOf(token) == UserOf(last));

    /// <summary>A batch has one token, so it must not mix the writes of two periods.</summary>
    internal WriteBatcher GetBatcher(RaftClusterOptions options, AttemptSender sender) =>
        LazyInitializer.EnsureInitialized(
            ref _batcher,
            () =>
                new WriteBatcher(
                    options,
                    (batch, endpoint, limit, end) => sender.SendAsync(batch with { Owner = this }, endpoint, limit, end)
                )
        );
}
