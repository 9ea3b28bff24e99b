using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Configurations;

/// <summary>
/// Stores the cluster configurations that a node knows in a file: one that is certainly committed, and those of later
/// log entries. A configuration is stored before its entry is appended, so that the node knows its members at startup
/// without reading the log. A configuration is in effect only while the log has its entry, so truncating the entry also
/// cancels it.
/// </summary>
/// <remarks>
/// For example, the file has the configurations at index 5 of term 1, and at index 9 of term 2. If a new leader
/// replaces entry 9 with one of term 3, the terms no longer match, and the one at index 5 is in effect again.
/// <para>
/// At startup the order is <see cref="Open"/>, <see cref="Initialize"/>, <see cref="RequireCurrent"/> once the log is
/// open, <see cref="KeepApplied"/> if the log was lost, and <see cref="DropCancelled"/>.
/// </para>
/// </remarks>
internal sealed partial class ConfigurationStore
{
    public const string FileName = "configuration";

    private readonly IDisk _disk;
    private readonly string _path;

    // Ends the process, with an exit code and a message.
    private readonly Action<int, string> _stop;
    private readonly Lock _gate = new();

    // Ordered by index and term. The first is committed, and no other lies before the log's first entry. The array is
    // replaced under the lock, so that readers (every request and commit) do not wait for the disk during a write.
    private volatile ConfigurationAt[] _known;

    // The content of the file; null while there is none.
    private byte[]? _stored;

    private ConfigurationStore(IDisk disk, string path, ConfigurationAt[] known, Action<int, string> stop)
    {
        _disk = disk;
        _path = path;
        _known = known;
        _stop = stop;
    }

    /// <summary>The newest one on the disk, whether or not the log has its entry; null when there is none.</summary>
    public ConfigurationAt? Last => _known.LastOrDefault();

    /// <summary>Reads the configurations of a data folder.</summary>
    /// <param name="stop">Ends the process when the disk fails later on.</param>
    /// <exception cref="LogDamageException">It is damaged.</exception>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static ConfigurationStore Open(IDisk disk, string data, Action<int, string> stop)
    {
        var path = Path.Combine(data, FileName);
        if (SmallFile.Read(disk, path) is not { } bytes)
        {
            return new ConfigurationStore(disk, path, [], stop);
        }

        if (ConfigurationFile.NewerFormat(bytes) is { } newer)
        {
            throw new NewerFormatException(path, offset: 0, newer);
        }

        var known =
            ConfigurationFile.Decode(bytes)
            ?? throw new LogDamageException(
                path,
                offset: 0,
                index: null,
                "it does not contain a valid list of members"
            );
        return new ConfigurationStore(disk, path, known, stop) { _stored = bytes };
    }

    /// <summary>Creates a store with one fixed configuration and no file.</summary>
    public static ConfigurationStore Of(ConfigurationAt only) =>
        new(LocalDisk.Instance, "", [only], static (_, why) => throw new InvalidOperationException(why));

    /// <summary>
    /// Makes a configuration the only one that the node of a data folder knows, while no node uses the folder.
    /// </summary>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static void Replace(IDisk disk, string data, ConfigurationAt only)
    {
        new ConfigurationMarker(disk, data).Write(index: 0, checkedTerm: 0);
        SmallFile.Replace(disk, Path.Combine(data, FileName), ConfigurationFile.Encode([only]));
    }

    /// <summary>Sets the initial configuration of a new cluster, unless the disk already has one.</summary>
    public void Initialize(ConfigurationAt initial)
    {
        lock (_gate)
        {
            if (_known.Length == 0)
            {
                _known = [initial];
            }
        }
    }

    /// <summary>
    /// The configuration in effect with this log: the newest one whose entry the log has, committed or not.
    /// </summary>
    public ConfigurationAt Newest(IRaftLog log) => NewestUpTo(log, long.MaxValue);

    /// <summary>The configuration that was in effect at an index of the log.</summary>
    public ConfigurationAt NewestUpTo(IRaftLog log, long index)
    {
        var known = _known;
        for (var at = known.Length - 1; at > 0; at--)
        {
            if (known[at].Index <= index && log.TermAt(known[at].Index) == known[at].Term)
            {
                return known[at];
            }
        }

        // The first one is committed, so it counts even if the log no longer has its entry.
        return known[0];
    }

    /// <summary>
    /// Stores a configuration whose entry is about to be appended to the log. It is on disk when this returns.
    /// </summary>
    public void StorePending(ConfigurationAt pending)
    {
        lock (_gate)
        {
            // Skip one that is known already, or that is not after the committed one. The latter happens to a node that
            // received a later configuration when it joined, and is sent the earlier ones as it catches up.
            if (
                pending.Index > _known[0].Index
                && !_known.Any(other => other.Index == pending.Index && other.Term == pending.Term)
            )
            {
                Write([.. _known.Append(pending).OrderBy(other => other.Index).ThenBy(other => other.Term)]);
            }
        }
    }

    /// <summary>
    /// Called before an entry is appended. Drops another history's configuration of the same index and term, which the
    /// entry would put into effect. A node has such a one if <c>--rebuild</c> has taken it out of that history.
    /// </summary>
    /// <param name="actual">The entry's configuration; null if it is another kind of entry.</param>
    public void DropForeign(IRaftLog log, long index, long term, ClusterConfiguration? actual)
    {
        // This runs for every entry, so the usual case neither locks nor allocates.
        if (_known is [_, .., var last] && index <= last.Index)
        {
            DropDifferent(log, index, term, actual);
        }
    }

    /// <summary>
    /// Stores a committed configuration that came from outside the log: with a snapshot, or when the node joined. It is
    /// on disk when this returns.
    /// </summary>
    public void StoreCommitted(ConfigurationAt committed)
    {
        lock (_gate)
        {
            if (_known.Length == 0 || committed.Index > _known[0].Index)
            {
                Write([committed, .. _known.Where(other => other.Index > committed.Index)]);
            }
        }
    }

    /// <summary>
    /// Called before the log is compacted up to a committed entry. The configuration in effect there becomes the first,
    /// which counts without its entry. The others up to that entry are dropped.
    /// </summary>
    public void BeforeCompaction(IRaftLog log, long committed)
    {
        lock (_gate)
        {
            var retained = NewestUpTo(log, committed);
            if (_known[0] != retained)
            {
                Write([retained, .. _known.Where(other => other.Index > committed)]);
            }
        }
    }

    /// <summary>Writes the file again if it is missing or differs from memory, and returns whether it did.</summary>
    public bool Restore()
    {
        lock (_gate)
        {
            return _stored is not null && SmallFile.Restore(_disk, _path, _stored);
        }
    }

    private void DropDifferent(IRaftLog log, long index, long term, ClusterConfiguration? actual)
    {
        lock (_gate)
        {
            var at = Array.FindIndex(_known, one => one.Index == index && one.Term == term);
            if (at > 0 && !_known[at].Configuration.Equals(actual) && log.TermAt(index) != term)
            {
                Write([.. _known[..at], .. _known[(at + 1)..]]);
            }
        }
    }

    private void Write(ConfigurationAt[] known)
    {
        try
        {
            var bytes = ConfigurationFile.Encode(known);
            SmallFile.Replace(_disk, _path, bytes);
            _stored = bytes;
            _known = known;
            UpdateMarker();
        }
        catch (DiskException failed)
        {
            _stop(LogFaults.CodeOf(failed), failed.Message);
            throw;
        }
    }
}
