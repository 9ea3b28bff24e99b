using System.Net.Security;

namespace RaftCluster.Node.Platform.Security;

/// <summary>The TLS settings of a port.</summary>
/// <param name="Tls">
/// Creates the options for each handshake: the certificate to present, and what to require of the client.
/// </param>
/// <param name="Plaintext">Records plaintext connections, which are then accepted too; null if they are not.</param>
internal sealed record PortProtection(Func<SslServerAuthenticationOptions> Tls, PlaintextCallers? Plaintext);
