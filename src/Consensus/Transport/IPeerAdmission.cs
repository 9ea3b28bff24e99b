namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A connection feature that is notified when the connection proves to be another member's.</summary>
internal interface IPeerAdmission
{
    /// <summary>Marks the connection as a member's.</summary>
    void Admit();
}
