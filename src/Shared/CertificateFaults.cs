using System.Security.Authentication;

namespace RaftCluster.Shared;

internal enum CertificateFault
{
    Untrusted,
    WrongName,
    NotYetValid,
    Expired,
    AuthorityExpired,
}

/// <summary>
/// Tells raftctl why the client has rejected a node's certificate. Each has its own copy of these types, so the
/// exception carries a number.
/// </summary>
internal static class CertificateFaults
{
    private const string Key = nameof(CertificateFault);

    public static AuthenticationException Create(CertificateFault fault, string message) =>
        new(message) { Data = { [Key] = (int)fault } };

    /// <summary>Any other failure of a handshake counts as <see cref="CertificateFault.Untrusted"/>.</summary>
    /// <remarks>On Linux, a handshake wraps the exception of its validation callback.</remarks>
    public static CertificateFault Read(AuthenticationException failure) =>
        failure.GetBaseException().Data[Key] is int fault ? (CertificateFault)fault : CertificateFault.Untrusted;
}
