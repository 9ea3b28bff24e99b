using RaftCluster.Client;

namespace RaftCluster.Cli;

internal sealed class BackupProgressLine(Terminal terminal) : IProgress<BackupProgress>
{
    private readonly ProgressLine _line = new(terminal);

    internal bool HasStarted { get; private set; }

    /// <inheritdoc/>
    public void Report(BackupProgress value)
    {
        HasStarted = true;
        var percent = value.Expected is > 0 and var expected
            ? $"{Math.Min(100, value.Bytes * 100 / expected), 3} %, "
            : "";
        _line.Show(seconds =>
            $"{value.Info.Node}: {percent}{value.Bytes >> 10} KiB, {value.Bytes / seconds / (1 << 20):f1} MiB/s"
        );
    }

    internal void End() => _line.End();
}
