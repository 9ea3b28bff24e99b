namespace RaftCluster.StateMachine;

/// <summary>
/// An iterator over the rows of a range, as the current entry sees them. It starts before the first row.
/// </summary>
internal interface IRowIterator : IDisposable
{
    /// <summary>The row's key, without its table; valid until the next move.</summary>
    ReadOnlySpan<byte> Key { get; }

    RowMetadata Metadata { get; }

    /// <summary>The row's content type; null when none was given.</summary>
    string? ContentType { get; }

    /// <summary>The row's value; valid until the next move.</summary>
    ReadOnlySpan<byte> Value { get; }

    /// <summary>Moves to the next row; false after the last.</summary>
    bool Next();
}
