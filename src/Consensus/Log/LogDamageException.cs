using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>What is on the disk is not what was written there, and a crash can't explain it.</summary>
internal class LogDamageException : Exception
{
    /// <summary>Describes damage.</summary>
    /// <param name="offset">Where in it, in bytes.</param>
    /// <param name="index">The first index that can't be trusted; null when the damage is not to an entry.</param>
    public LogDamageException(string path, long offset, long? index, string what)
        : this(
            path,
            offset,
            index is { } at
                ? $"{path} is corrupt at offset {offset}: {what}; the log can't be trusted from index {at} on"
                : $"{path} is corrupt at offset {offset}: {what}"
        ) => Index = index;

    /// <summary>For the subclasses, which write their own message.</summary>
    protected LogDamageException(string path, long offset, string message)
        : base(PinnedDirectory.Describe(message))
    {
        Path = PinnedDirectory.Describe(path);
        Offset = offset;
    }

    public string Path { get; }

    public long Offset { get; }

    public long? Index { get; }
}

/// <summary>There is no log in the data folder of a node that had one.</summary>
internal sealed class LogGoneException(string data)
    : LogDamageException(
        System.IO.Path.Combine(data, LogFolder.Name),
        offset: 0,
        $"{Describe(data)} No other node has a copy of the log: put it back, or restore a backup into a new data "
            + "directory"
    )
{
    public static string Describe(string data) =>
        $"{PinnedDirectory.Describe(System.IO.Path.Combine(data, LogFolder.Name))} is empty or missing, although this "
        + "node had a Raft log: is its disk mounted?";
}

/// <summary>The log is missing, and nothing else shows whether a membership change was committed.</summary>
internal sealed class UncertainMembersException(string path, long index)
    : LogDamageException(
        path,
        offset: 0,
        $"the Raft log is missing, and {path} does not show whether the membership change of entry {index} was "
            + $"committed. Restore the directory '{LogFolder.Name}', or start the node with --rebuild"
    );

/// <summary>
/// The file was written by a newer version. It is intact and must not be treated as damaged, so it stays where it is.
/// </summary>
/// <param name="offset">Where in it, in bytes.</param>
/// <param name="what">The content that this version can't read, in a few words.</param>
internal sealed class NewerFormatException(string path, long offset, string what)
    : LogDamageException(
        path,
        offset,
        $"{path} has {what}: a newer version wrote it, and this version can't open it (docs/operate/upgrade.md)"
    );
