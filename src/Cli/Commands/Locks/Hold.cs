using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The lock or election leadership that is held while a command runs.</summary>
/// <param name="What">Its name in messages: <c>lock</c> or <c>lead</c>.</param>
/// <param name="Fence">The grant.</param>
/// <param name="Release">Releases it; returns false if it was already lost.</param>
/// <param name="TimeLeft">Returns how long it lasts without another renewal.</param>
/// <param name="Lost">Cancelled when it is lost.</param>
internal sealed record Hold(
    string What,
    Fence Fence,
    Func<CancellationToken, Task<bool>> Release,
    Func<TimeSpan> TimeLeft,
    CancellationToken Lost
)
{
    internal string? Owner { get; init; }

    internal long? Lease { get; init; }
}
