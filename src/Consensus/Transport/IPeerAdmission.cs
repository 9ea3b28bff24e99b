namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A feature of a connection that is told when it turned out to be another member's.</summary>
internal interface IPeerAdmission
{
    /// <summary>It is.</summary>
    void Admit();
}
