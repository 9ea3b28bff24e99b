namespace RaftCluster.StateMachine.Storage;

internal interface IRangeIterator : IDisposable
{
    /// <summary>The row's key, without its table; valid until the next move.</summary>
    ReadOnlySpan<byte> Key { get; }

    /// <summary>The row; valid until the next move.</summary>
    RowRecord Record { get; }

    /// <summary>Moves to the next row; false after the last.</summary>
    bool Next();
}
