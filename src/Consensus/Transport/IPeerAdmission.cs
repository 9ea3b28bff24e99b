namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// A Kestrel connection feature of the peer port, whose listener closes connections that do not identify their node in
/// time. <c>PeerServer</c> calls it once it has accepted the caller's handshake.
/// </summary>
internal interface IPeerAdmission
{
    /// <summary>Marks the connection as a member's, so that it stays open.</summary>
    void Admit();
}
