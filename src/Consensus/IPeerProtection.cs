using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Node.Consensus;

/// <summary>Secures the connections between nodes: each end presents a certificate that names its node.</summary>
internal interface IPeerProtection
{
    /// <summary>Whether connections to a node are secured, rather than in clear text for now.</summary>
    bool Covers(Member to);

    /// <summary>Protects a connection that this node made.</summary>
    /// <param name="connection">The connection, which the returned stream then owns.</param>
    /// <param name="to">The node that must be at the other end.</param>
    /// <exception cref="IOException">The other end is not that node, or does not accept this one as a node.</exception>
    ValueTask<Stream> ProtectAsync(Stream connection, Member to, CancellationToken token);

    /// <summary>Checks that a caller is the node that it claims to be.</summary>
    /// <param name="certificate">Its certificate, which a CA of the nodes has signed; null for none.</param>
    /// <param name="known">That member, as this node knows it; null when it does not know it yet.</param>
    /// <returns>The reason to reject it, or null.</returns>
    string? CheckCaller(X509Certificate2? certificate, string caller, Member? known);
}
