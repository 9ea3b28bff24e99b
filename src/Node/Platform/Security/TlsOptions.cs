namespace RaftCluster.Node.Platform.Security;

/// <summary>A node's TLS options. The files are in PEM format, and are reloaded when they change.</summary>
/// <param name="Certificate">This node's certificate, followed by its intermediate certificates.</param>
/// <param name="Key">Its private key, not encrypted.</param>
/// <param name="Authorities">The CAs that sign the nodes' certificates.</param>
/// <param name="Name">
/// A DNS name that every node's certificate has, and no other certificate of these CAs; null if they sign no others.
/// </param>
/// <param name="IsOptional">
/// Whether plaintext is accepted too, and used for nodes with an <c>http</c> address. This is for switching a cluster
/// to TLS.
/// </param>
/// <param name="ClientAuthorities">The CAs that sign clients' certificates; null when clients present none.</param>
/// <param name="IsClientRequired">Whether a client without such a certificate is rejected at the handshake.</param>
public sealed record TlsOptions(
    string Certificate,
    string Key,
    string Authorities,
    string? Name = null,
    bool IsOptional = false,
    string? ClientAuthorities = null,
    bool IsClientRequired = false
);
