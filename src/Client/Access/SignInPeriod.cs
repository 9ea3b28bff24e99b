namespace RaftCluster.Client;

/// <summary>The time until the next call of <see cref="RaftClusterClient.ForgetToken"/>.</summary>
#pragma warning disable CA1001 // The source has no timer, and work that ends late still reads its token.
internal sealed class SignInPeriod
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _ended = new();
    private volatile bool _hasEnded;

    internal bool HasEnded => _hasEnded;

    /// <summary>Cancelled by <see cref="StopWork"/>.</summary>
    internal CancellationToken Ended => _ended.Token;

    /// <summary>From now on, work that began in this period gets no other user's token.</summary>
    internal void End() => _hasEnded = true;

    /// <summary>Interrupts that work. The application's code may resume inside this call, and begin new work.</summary>
    internal void StopWork() => _ended.Cancel();
}
