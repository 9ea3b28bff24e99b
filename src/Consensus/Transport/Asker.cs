namespace RaftCluster.Node.Consensus.Transport;

/// <summary>The node that requests a read index.</summary>
/// <param name="Term">Its term at a moment after its reads began; 0 if that must not count towards a majority.</param>
internal readonly record struct Asker(string Name, ProcessStamp Process, long Term);
