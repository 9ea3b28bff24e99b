using System.Buffers.Binary;

namespace RaftCluster.StateMachine;

/// <summary>A <see cref="Precondition"/> read in place: valid as long as the entry's bytes.</summary>
public readonly ref struct PreconditionView
{
    // The revisions that the precondition lists, each as 8 bytes, little-endian.
    private readonly ReadOnlySpan<byte> _revisions;

    internal PreconditionView(PreconditionKind kind, ReadOnlySpan<byte> revisions)
    {
        Kind = kind;
        _revisions = revisions;
    }

    public PreconditionKind Kind { get; }

    /// <summary>Whether all listed revisions are at least 1.</summary>
    internal bool IsValid
    {
        get
        {
            for (var rest = _revisions; !rest.IsEmpty; rest = rest[8..])
            {
                if (BinaryPrimitives.ReadInt64LittleEndian(rest) < 1)
                {
                    return false;
                }
            }

            return true;
        }
    }

    /// <summary>Whether a row may be changed.</summary>
    /// <param name="revision">The revision of the row's last change; 0 when there is no row.</param>
    public bool Accepts(long revision) =>
        Kind switch
        {
            PreconditionKind.None => true,
            PreconditionKind.Exists => revision > 0,
            PreconditionKind.Absent => revision == 0,
            PreconditionKind.RevisionIn => revision > 0 && Contains(revision),
            PreconditionKind.RevisionNotIn => revision == 0 || !Contains(revision),
            _ => throw Expect.Unhandled(Kind),
        };

    /// <summary>Copies the view into a <see cref="Precondition"/> that outlives the entry.</summary>
    public Precondition ToPrecondition()
    {
        var revisions = new long[_revisions.Length / 8];
        for (var i = 0; i < revisions.Length; i++)
        {
            revisions[i] = BinaryPrimitives.ReadInt64LittleEndian(_revisions[(8 * i)..]);
        }

        return new Precondition(Kind, [.. revisions]);
    }

    private bool Contains(long revision)
    {
        for (var rest = _revisions; !rest.IsEmpty; rest = rest[8..])
        {
            if (BinaryPrimitives.ReadInt64LittleEndian(rest) == revision)
            {
                return true;
            }
        }

        return false;
    }
}
