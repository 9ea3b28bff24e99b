using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Versions;

/// <summary>One version of a row: the value or the delete that one write left.</summary>
/// <remarks>
/// The content is usually stored. But a row that is merged column by column must first build its JSON, which most
/// merges never read. Its version therefore refers to that row, and asks it for the content on demand.
/// </remarks>
/// <param name="Content">Its content, whose format only the row's store knows.</param>
public sealed record RowVersion(Stamp Stamp, bool IsDelete, ReadOnlyMemory<byte> Content) : IComparable<RowVersion>
{
    private readonly ReadOnlyMemory<byte> _content = Content;

    /// <summary>Its content, whose format only the row's store knows.</summary>
    public ReadOnlyMemory<byte> Content
    {
        get => ContentSource is null ? _content : ContentSource.Content;
        init
        {
            _content = value;
            ContentSource = null;
        }
    }

    // The merged row that builds the content when it is first read; null for any other version.
    private MergedRow? ContentSource { get; init; }

    /// <summary>The version of a merged row that exists.</summary>
    internal static RowVersion Of(MergedRow row) =>
        new(row.Last, IsDelete: false, Content: default) { ContentSource = row };

    /// <summary>
    /// Orders by stamp. No stamp should be used twice. If one is, all replicas still choose the same: the delete, then
    /// the greater bytes.
    /// </summary>
    public int CompareTo(RowVersion? other)
    {
        if (other is null)
        {
            return 1;
        }

        var order = Stamp.CompareTo(other.Stamp);
        order = order != 0 ? order : IsDelete.CompareTo(other.IsDelete);
        return order != 0 ? order : Content.Span.SequenceCompareTo(other.Content.Span);
    }

    public bool Equals(RowVersion? other) => other is not null && CompareTo(other) == 0;

    public override int GetHashCode() => Stamp.GetHashCode();

    public static bool operator <(RowVersion? left, RowVersion? right) => Compare(left, right) < 0;

    public static bool operator >(RowVersion? left, RowVersion? right) => Compare(left, right) > 0;

    public static bool operator <=(RowVersion? left, RowVersion? right) => Compare(left, right) <= 0;

    public static bool operator >=(RowVersion? left, RowVersion? right) => Compare(left, right) >= 0;

    private static int Compare(RowVersion? left, RowVersion? right)
    {
        if (left is null)
        {
            return right is null ? 0 : -1;
        }

        return left.CompareTo(right);
    }
}
