using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// The TLS settings of the node's HTTP port or peer port. <see cref="NodeCertificates"/> creates them, and the listener
/// calls <see cref="TlsFor"/> for each new connection.
/// </summary>
/// <param name="Tls">
/// Creates the options for each handshake: the certificate to present, and what to require of the client.
/// </param>
/// <param name="Plaintext">Records plaintext connections, which are then accepted too; null if they are not.</param>
internal sealed record PortProtection(Func<SslServerAuthenticationOptions> Tls, PlaintextCallers? Plaintext)
{
    /// <summary>Gets each connection whose certificate was accepted, with the chain that came with it.</summary>
    public Action<ConnectionContext, X509Certificate2, X509Chain?>? OnAccepted { get; init; }

    /// <summary>Creates the options for one connection's handshake.</summary>
    public SslServerAuthenticationOptions TlsFor(ConnectionContext connection)
    {
        var options = Tls();
        if (OnAccepted is { } onAccepted && options.RemoteCertificateValidationCallback is { } accepts)
        {
            options.RemoteCertificateValidationCallback = (sender, presented, chain, errors) =>
            {
                var isAccepted = accepts(sender, presented, chain, errors);
                if (isAccepted && presented is X509Certificate2 certificate)
                {
                    onAccepted(connection, certificate, chain);
                }

                return isAccepted;
            };
        }

        return options;
    }
}
