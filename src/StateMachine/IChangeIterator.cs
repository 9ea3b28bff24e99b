namespace RaftCluster.StateMachine;

/// <summary>
/// An iterator over the change log: over transactions, and within each over its changes. It never holds a whole
/// transaction in memory, and reads values only on request. Not thread-safe.
/// </summary>
/// <example>
/// <code>
/// while (changes.NextTransaction())
/// {
///     while (changes.NextChange()) { … changes.Kind, changes.Key, changes.ReadAfter() … }
/// }
/// </code>
/// </example>
public interface IChangeIterator : IDisposable
{
    /// <summary>The view that is being iterated; null if there is none.</summary>
    IRowReader? Rows => null;

    /// <summary>
    /// The position of the change that <see cref="NextChange"/> will move to. A later iterator can resume there.
    /// </summary>
    ChangePosition Position { get; }

    long Revision { get; }

    long Term { get; }

    /// <summary>The index of its log entry, which may hold further transactions.</summary>
    long Index { get; }

    /// <summary>The leader's timestamp, in microseconds since 1970 (UTC).</summary>
    long Time { get; }

    /// <summary>How many changes it has in all, with those of indexes that do not appear.</summary>
    long Count { get; }

    /// <summary>
    /// The length in bytes of its record without values, counting one change for each row. It measures the cost of
    /// iterating over the transaction.
    /// </summary>
    int Length { get; }

    ChangeOperation Kind { get; }

    /// <summary>As <see cref="Kind"/>, but <see cref="ChangeOperation.Expire"/> for a row that has expired.</summary>
    ChangeOperation ExactKind => Kind;

    /// <summary>The name of the row's table, in UTF-8; valid until the next move.</summary>
    ReadOnlySpan<byte> Table { get; }

    /// <summary>The row's key; valid until the next move.</summary>
    ReadOnlySpan<byte> Key { get; }

    /// <summary>
    /// Whether a cleared range appears as one <see cref="ChangeOperation.Clear"/> instead of a delete for each row. Set
    /// it before the first move.
    /// </summary>
    bool ShowsRanges
    {
        get => false;
        set { }
    }

    /// <summary>
    /// Whether the changes of indexes and their entries appear, which only a backup needs. Set it before the first
    /// move.
    /// </summary>
    bool ShowsIndexes
    {
        get => false;
        set { }
    }

    /// <summary>
    /// For a cleared range, which starts at <see cref="Key"/>, the exclusive end (empty for no bound); valid until the
    /// next move.
    /// </summary>
    ReadOnlySpan<byte> End => default;

    /// <summary>For a cleared range, the rows and bytes removed.</summary>
    TableSize Size => default;

    /// <summary>
    /// Declares, before the first move, which rows the caller needs. The iterator may then skip the other rows of
    /// cleared ranges.
    /// </summary>
    /// <param name="table">Their table in UTF-8; null for every table.</param>
    void Narrow(byte[]? table, KeyRange keys) { }

    /// <summary>Moves to the next transaction, skipping the rest of the current one; false after the last.</summary>
    bool NextTransaction();

    /// <summary>Moves to the next change of the transaction; false after the last.</summary>
    bool NextChange();

    /// <summary>Goes back before the transaction's first change.</summary>
    void Rewind();

    /// <summary>
    /// Reads the version before the change; null for an insert. At the oldest revision of the history it is null too
    /// when that version was dropped.
    /// </summary>
    Row? ReadBefore();

    /// <summary>Reads the version that the change wrote; null for a delete.</summary>
    Row? ReadAfter();

    /// <summary>Reads the name of the site that wrote the change; null unless its table is shared.</summary>
    string? ReadSite() => null;
}

/// <summary>A position in the change log: a transaction, and an offset within it.</summary>
/// <param name="Offset">
/// The offset from an iterator's <see cref="IChangeIterator.Position"/>; 0 for the start of the transaction.
/// </param>
/// <param name="After">Within a cleared range, the key after which to resume; empty to start at its first row.</param>
public readonly record struct ChangePosition(long Revision, int Offset = 0, ReadOnlyMemory<byte> After = default);
