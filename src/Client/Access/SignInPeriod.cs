namespace RaftCluster.Client;

/// <summary>
/// The time until <see cref="RaftClusterClient.ForgetToken"/> drops a JWT of
/// <see cref="RaftClusterOptions.RenewToken"/>.
/// </summary>
internal sealed class SignInPeriod
{
    private volatile string? _lastToken;
    private WriteBatcher? _batcher;

    /// <summary>The JWT that was dropped; null until the period ends.</summary>
    internal string? LastToken => _lastToken;

    internal void End(string lastToken) => _lastToken = lastToken;

    /// <summary>A batch has one token, so it must not mix the writes of two periods.</summary>
    internal WriteBatcher GetBatcher(RaftClusterOptions options, AttemptSender sender) =>
        LazyInitializer.EnsureInitialized(
            ref _batcher,
            () =>
                new WriteBatcher(
                    options,
                    (batch, endpoint, limit, end) =>
                        sender.SendAsync(batch with { Owner = new(this) }, endpoint, limit, end)
                )
        );
}
