using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>A store in use and its write-ahead log: the replicated rows, or those of leaderless tables.</summary>
internal interface ILoggedStore
{
    SegmentedLog Log { get; }

    string RowsPath { get; }

    /// <summary>Whether <see cref="RowsPath"/> no longer leads to the open store.</summary>
    bool AreRowsDisplaced { get; }

    /// <inheritdoc cref="RowStore.VerifyPersisted"/>
    void VerifyPersisted();

    void Flush();

    /// <summary>Drops the log's segments up to an entry, unless the flushed rows lack that entry.</summary>
    void DropLogThrough(long index);
}
