using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Node.Consensus;

/// <summary>How connections between nodes are kept from others: each end shows a certificate that names its node.</summary>
internal interface IPeerProtection
{
    /// <summary>Whether connections to a node are protected, and not in clear for now.</summary>
    bool Covers(Member to);

    /// <summary>Protects a connection that this node made.</summary>
    /// <param name="connection">The connection, which is the result's from here on.</param>
    /// <param name="to">Whom it must lead to.</param>
    /// <param name="token">Ends the attempt.</param>
    /// <exception cref="IOException">The other end is not that node, or does not take this one for a node.</exception>
    ValueTask<Stream> ProtectAsync(Stream connection, Member to, CancellationToken token);

    /// <summary>Why a caller is not the node that it says it is.</summary>
    /// <param name="shown">Its certificate, which a CA of the nodes has signed; null for none.</param>
    /// <param name="caller">Who it says it is.</param>
    /// <param name="known">That member, as this node knows it; null when it does not know it yet.</param>
    /// <returns>Null when it is.</returns>
    string? Doubt(X509Certificate2? shown, string caller, Member? known);
}
