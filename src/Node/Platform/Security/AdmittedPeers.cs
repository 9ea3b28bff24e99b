using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// Tracks the open TLS connections whose other end was accepted as a node, so that <see cref="CertificateWatch"/> can
/// close them when their CA is removed from <c>--tls-ca</c>. TLS checks a certificate only in the handshake, so the
/// holder of a stolen key would otherwise keep its connections. Thread-safe.
/// </summary>
internal sealed class AdmittedPeers
{
    // Each connection, with the CAs against which it was last checked. A new connection has null, and so is checked
    // once in any case, because the CAs may have changed during its handshake.
    private readonly ConcurrentDictionary<Peer, CertificateSet?> _peers = new();

    /// <summary>Records a connection during its handshake.</summary>
    /// <param name="sent">The chain that came with it.</param>
    public void Add(X509Certificate presented, X509Chain? sent, Func<bool> isOpen, Action close)
    {
        // Copy the certificates, because they are disposed after the handshake.
        IEnumerable<X509Certificate2> intermediates = sent?.ChainPolicy.ExtraStore ?? [];
        byte[][] copies = [.. intermediates.Select(each => each.RawData)];
        _peers[new Peer(presented.GetRawCertData(), copies, isOpen, close)] = null;
    }

    /// <summary>Forgets closed connections, and closes those whose certificates lead to none of these CAs.</summary>
    /// <returns>The subjects of those certificates.</returns>
    public HashSet<string> CloseUntrusted(CertificateSet set)
    {
        var closed = new HashSet<string>();
        foreach (var (peer, checkedWith) in _peers)
        {
            if (!peer.IsOpen())
            {
                _peers.TryRemove(peer, out _);
            }
            else if (!ReferenceEquals(checkedWith, set))
            {
                using var certificate = X509CertificateLoader.LoadCertificate(peer.Certificate);
                var intermediates = Array.ConvertAll(peer.Intermediates, X509CertificateLoader.LoadCertificate);
                var errors = CertificateSet.StatusOf(certificate, set.Authorities, intermediates);
                _peers[peer] = set;

                // A certificate that has only expired keeps its connection. Closing it would stop a cluster whose
                // certificates are renewed too late.
                if (Array.Exists(errors, error => error.Status != X509ChainStatusFlags.NotTimeValid))
                {
                    peer.Close();
                    closed.Add(certificate.Subject);
                }
            }
        }

        return closed;
    }

    private sealed record Peer(byte[] Certificate, byte[][] Intermediates, Func<bool> IsOpen, Action Close);
}
