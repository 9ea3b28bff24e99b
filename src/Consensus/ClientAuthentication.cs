namespace RaftCluster.Node.Consensus;

/// <summary>What a node requires of its clients, in rising order. The numbers are in handshakes and metrics.</summary>
internal enum ClientAuthentication
{
    /// <summary>Nothing, or it is not known because the node's release does not report it.</summary>
    None = 0,

    /// <summary>Any certificate of the clients' CA.</summary>
    Certificate = 1,

    /// <summary>A token.</summary>
    Token = 2,
}
