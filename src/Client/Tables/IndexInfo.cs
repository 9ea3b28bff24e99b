using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>What an index orders its table's rows by.</summary>
/// <param name="Columns">Columns of text, times, numbers or Booleans, in the order in which they sort.</param>
public sealed record IndexDefinition(params IReadOnlyList<string> Columns)
{
    /// <summary>
    /// Whether a write that gives two rows the same values throws <see cref="UniqueViolationException"/>. Rows with a
    /// null in the columns never collide.
    /// </summary>
    public bool Unique { get; init; }
}

/// <summary>Whether an index can be read.</summary>
[JsonConverter(typeof(WordConverter<IndexState>))]
public enum IndexState
{
    /// <summary>Writes go on, and reads through it are retried until their timeout.</summary>
    Building,

    /// <summary>It has every row.</summary>
    Ready,

    /// <summary>The rows do not fit it. Mend them, and create it again.</summary>
    Failed,
}

/// <summary>An index as the cluster has it.</summary>
/// <param name="Name">Its name, for <see cref="RangeQuery.Index"/>.</param>
/// <param name="Columns">Its columns, in the order in which they sort.</param>
/// <param name="Unique">Whether no two rows may have the same values.</param>
/// <param name="State">Whether it can be read.</param>
/// <param name="Rows">The rows that it has; while it is built, this is the progress.</param>
/// <param name="Bytes">The size of its entries.</param>
public sealed record IndexInfo(
    string Name,
    IReadOnlyList<string> Columns,
    bool Unique,
    IndexState State,
    long Rows,
    long Bytes
)
{
    /// <summary>Why it has failed; null if it has not.</summary>
    public string? Error { get; init; }

    /// <summary>The keys of two rows with the same values, if it has failed for that reason.</summary>
    public IReadOnlyList<string>? Duplicates { get; init; }
}

/// <summary>An index, compared with its table. It is right if nothing is missing or extra.</summary>
/// <param name="Revision">The revision at which they were compared.</param>
/// <param name="Rows">The rows of the table.</param>
/// <param name="Missing">The rows without their entry.</param>
/// <param name="Extra">The entries without their row.</param>
public sealed record IndexVerification(long Revision, long Rows, long Missing, long Extra);

internal sealed record DuplicatesBody(string[][]? DuplicateGroups);

internal sealed record IndexesBody(IReadOnlyList<IndexInfo>? Items);
