using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Remembers the highest <see cref="FolderMark"/> (how far it has written) that each other member's replica has
/// reported. The mark is sent back to that member, which detects from it that its folder was rolled back. Thread-safe.
/// </summary>
internal sealed class PeerMarks(LocalReplicaManager local)
{
    private readonly Lock _gate = new();
    private Dictionary<string, FolderMark>? _marks;
    private bool _hasChanged;
    private int _replacedDisks;

    /// <summary>How often a member has reported another disk than before, since this node's start.</summary>
    public int ReplacedDisks => Volatile.Read(ref _replacedDisks);

    /// <summary>A member's mark; the default if it has reported none.</summary>
    public FolderMark Of(string node)
    {
        lock (_gate)
        {
            return Marks().GetValueOrDefault(node);
        }
    }

    /// <summary>
    /// Stores a mark if it is higher. A mark from another disk always replaces the old one, because positions on
    /// different disks are not comparable.
    /// </summary>
    public void Raise(string node, FolderMark mark)
    {
        lock (_gate)
        {
            var known = Marks().GetValueOrDefault(node);
            if (mark.Disk != known.Disk || mark.Position > known.Position)
            {
                _replacedDisks += known != default && mark.Disk != known.Disk ? 1 : 0;
                Marks()[node] = mark;
                _hasChanged = true;
            }
        }
    }

    /// <summary>
    /// Writes the marks to the disk, if one has changed. Those of nodes that are no longer members are dropped.
    /// </summary>
    public Task PersistAsync(IReadOnlyCollection<string> members)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        lock (_gate)
        {
            if (!_hasChanged)
            {
                return Task.CompletedTask;
            }

            _hasChanged = false;
            _marks = Marks().Where(entry => members.Contains(entry.Key)).ToDictionary(StringComparer.Ordinal);
            foreach (var (node, mark) in _marks)
            {
                FrameSender.WriteName(writer, node);
                mark.Write(writer);
            }
        }

        return local.Open().StoreMetadataAsync(MetadataKeys.PeerMarks, bytes.ToArray());
    }

    /// <summary>The marks, which are read from the folder on first use. Called under the lock.</summary>
    private Dictionary<string, FolderMark> Marks()
    {
        if (_marks is null)
        {
            var reader = SpanReader.OfUntrusted(local.Open().FindMetadata(MetadataKeys.PeerMarks));
            _marks = new Dictionary<string, FolderMark>(StringComparer.Ordinal);
            while (reader.Remaining > 0)
            {
                _marks.Add(reader.ShortText(), FolderMark.Read(ref reader));
            }
        }

        return _marks;
    }
}
