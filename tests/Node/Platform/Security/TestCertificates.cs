using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Cli;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>A node's certificates, of a CA that nobody has any more.</summary>
internal static class TestCertificates
{
    public static NodeSecurity Of(string node)
    {
        Needs.Ecdsa();
        var folder = Directory.CreateTempSubdirectory("raft-cert-").FullName;
        try
        {
            _ = CertificateFiles.MakeAuthority(folder, TimeSpan.FromDays(2), DateTimeOffset.UtcNow);
            _ = CertificateFiles.MakeNode(folder, node, [], TimeSpan.FromDays(1), DateTimeOffset.UtcNow);
            var files = new TlsOptions(
                Path.Combine(folder, $"{node}.crt"),
                Path.Combine(folder, $"{node}.key"),
                Path.Combine(folder, "ca.crt")
            );
            return new NodeSecurity(
                NodeCertificates.Open(files, TimeProvider.System, NullLogger.Instance),
                Admins: null
            );
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
