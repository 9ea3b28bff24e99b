namespace RaftCluster.Client;

/// <summary>
/// The time until <see cref="RaftClusterClient.ForgetToken"/> drops a JWT of
/// <see cref="RaftClusterOptions.RenewToken"/>.
/// </summary>
internal sealed class SignInPeriod
{
    private volatile string? _signedOutToken;
    private WriteBatcher? _batcher;

    /// <summary>The JWT that was dropped; null until the period ends.</summary>
    internal string? SignedOutToken => _signedOutToken;

    internal void End(string token) => _signedOutToken = token;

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
