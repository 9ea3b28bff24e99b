using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Leaderless;

/// <summary>The highest mark that each other member's replica has shown. For any thread.</summary>
internal sealed class PeerMarks(OwnCopy own)
{
    private readonly Lock _gate = new();
    private Dictionary<string, FolderMark>? _marks;
    private bool _hasChanged;

    /// <summary>A member's mark; the default when it has shown none.</summary>
    public FolderMark Of(string node)
    {
        lock (_gate)
        {
            return Marks().GetValueOrDefault(node);
        }
    }

    /// <summary>Takes a mark if it is higher, or of another disk.</summary>
    public void Raise(string node, FolderMark mark)
    {
        lock (_gate)
        {
            var known = Marks().GetValueOrDefault(node);
            if (mark.Disk != known.Disk || mark.Position > known.Position)
            {
                Marks()[node] = mark;
                _hasChanged = true;
            }
        }
    }

    /// <summary>Writes the members' marks to the disk, if one has changed.</summary>
    public Task KeepAsync(IReadOnlyCollection<string> members)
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
            foreach (var (node, mark) in Marks().Where(one => members.Contains(one.Key)))
            {
                FrameSender.WriteName(writer, node);
                mark.Write(writer);
            }
        }

        return own.Open().NoteMarksAsync(bytes.ToArray());
    }

    private Dictionary<string, FolderMark> Marks()
    {
        if (_marks is null)
        {
            var reader = new FrameReader(own.Open().Marks);
            _marks = new Dictionary<string, FolderMark>(StringComparer.Ordinal);
            while (reader.Remaining > 0)
            {
                _marks.Add(reader.Text(), FolderMark.Read(ref reader));
            }
        }

        return _marks;
    }
}
