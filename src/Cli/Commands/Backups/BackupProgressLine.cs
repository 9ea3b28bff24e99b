using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Displays a backup's progress on one terminal line.</summary>
internal sealed class BackupProgressLine(Terminal terminal) : IProgress<BackupProgress>
{
    private readonly ProgressLine _line = new(terminal);

    /// <summary>Whether any progress has been reported.</summary>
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

    /// <summary>Ends the progress line.</summary>
    internal void End() => _line.End();
}
