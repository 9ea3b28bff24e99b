namespace RaftCluster.Node.Security;

/// <summary>What a node shows to others, and by what it knows them. PEM files, read again when they change.</summary>
/// <param name="Certificate">This node's certificate, and behind it those between it and its CA.</param>
/// <param name="Key">Its private key, not encrypted.</param>
/// <param name="Authorities">The CAs that sign the nodes' certificates.</param>
/// <param name="Name">A DNS name that every node's certificate has, and none of the others of these CAs; null when there are no others.</param>
/// <param name="IsOptional">Whether connections in clear are taken too, and nodes known at <c>http</c> spoken to so: for the time of a change.</param>
/// <param name="ClientAuthorities">The CAs that sign clients' certificates; null when clients show none.</param>
/// <param name="IsClientRequired">Whether a client without such a certificate is not listened to.</param>
public sealed record TlsOptions(
    string Certificate,
    string Key,
    string Authorities,
    string? Name = null,
    bool IsOptional = false,
    string? ClientAuthorities = null,
    bool IsClientRequired = false);
