namespace RaftCluster.StateMachine;

/// <summary>A reader that finds several rows together at less cost than one by one.</summary>
public interface IPrefetchingReader
{
    /// <summary>Announces the next few calls of <see cref="IRowReader.Get"/>, in order. It changes no result.</summary>
    void Prefetch(string table, ReadOnlySpan<ReadOnlyMemory<byte>> keys, long revision);
}
