using System.Security.Cryptography.X509Certificates;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Platform.Security;

/// <summary>Finds the reasons for which other nodes or clients would reject this node's certificate.</summary>
internal static class CertificateProblems
{
    /// <summary>
    /// A kind of problem. A replacement certificate may have only the kinds that the previous one had.
    /// </summary>
    public enum Reason
    {
        /// <summary>Its file, or that of the CAs, has certificates that can't be read.</summary>
        Unreadable,

        /// <summary>It is not valid yet, or has expired.</summary>
        Time,

        /// <summary>It is not signed by one of the nodes' CAs.</summary>
        Authority,

        /// <summary>It names neither the node nor an address of it.</summary>
        Node,

        /// <summary>It does not name the address that clients connect to.</summary>
        Address,
    }

    /// <summary>Finds all problems of a certificate.</summary>
    /// <param name="set">The certificate, with the CAs.</param>
    /// <param name="self">The node's id and addresses; null while they are not known.</param>
    public static List<(Reason Reason, string Text)> Of(CertificateSet set, Member? self)
    {
        var certificate = set.Certificate;
        var found = new List<(Reason, string)>();
        if (!set.Unreadable.IsEmpty)
        {
            found.Add((Reason.Unreadable, string.Join("; ", set.Unreadable)));
        }

        var status = set.StatusOf(certificate, [.. set.Context.IntermediateCertificates])
            .Aggregate(X509ChainStatusFlags.NoError, (all, one) => all | one.Status);
        if (status.HasFlag(X509ChainStatusFlags.NotTimeValid))
        {
            found.Add(
                (
                    Reason.Time,
                    $"the certificate of {certificate.Subject}, or its CA's, is expired or not yet valid: it is "
                        + $"valid from {certificate.NotBefore.ToUniversalTime():u} to {set.Chain.NotAfter:u}"
                )
            );
        }

        // Any other error of the chain is reported as a wrong CA.
        if ((status & ~X509ChainStatusFlags.NotTimeValid) != 0)
        {
            found.Add(
                (
                    Reason.Authority,
                    $"the certificate of {certificate.Subject} is not signed by any of the CAs in --tls-ca, so other "
                        + $"nodes reject it: {certificate.Issuer} signed it"
                        + CertificateSet.AdviceFor(
                            certificate,
                            set.Authorities,
                            [.. set.Context.IntermediateCertificates],
                            "--tls-ca"
                        )
                )
            );
        }

        if (self is not null && !NodeCertificates.BelongsTo(certificate, self.Id, self))
        {
            found.Add(
                (
                    Reason.Node,
                    $"the certificate of {certificate.Subject} names "
                        + $"{string.Join(", ", NodeCertificates.NamesOf(certificate))}, "
                        + $"and neither {self.Id} nor {self.Url.Host}, so other nodes reject it"
                )
            );
        }
        else if (
            self is not null
            && self.Url.Scheme == Uri.UriSchemeHttps
            && !NodeCertificates.MatchesHost(certificate, self.Url.Host)
        )
        {
            found.Add(
                (
                    Reason.Address,
                    $"the certificate of {certificate.Subject} does not name {self.Url.Host}, "
                        + $"which this node advertises to clients, so they may reject it"
                )
            );
        }

        return found;
    }
}
