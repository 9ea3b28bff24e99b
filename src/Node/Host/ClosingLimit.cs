namespace RaftCluster.Node.Host;

/// <summary>
/// Ends a node that has stopped serving, but can't close its files. A call to a hung disk can't be cancelled, and every
/// acknowledged write survives such an exit, as it does a crash.
/// </summary>
internal sealed class ClosingLimit(string folder) : IDisposable
{
    private const int Seconds = 25;

    private readonly Timer _timer = new(_ =>
        FailStop.Now(ExitCode.Disk, $"the files in {folder} could not be closed within {Seconds}s, so a disk may hang")
    );

    public void Start() => _timer.Change(TimeSpan.FromSeconds(Seconds), Timeout.InfiniteTimeSpan);

    public void Dispose() => _timer.Dispose();
}
