using System.Collections.Concurrent;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// Provides the TLS settings of a node's ports and outgoing connections, from its certificate and the nodes' CAs. A
/// peer counts as a node if it presents a certificate from such a CA that names that node: by its id, or by the host of
/// one of its addresses. The checks that return a string (<c>Validate</c>, <see cref="CheckCaller"/>) return the reason
/// for a rejection, and null for a good certificate.
/// </summary>
internal sealed partial class NodeCertificates : IPeerProtection
{
    private const int MaxLoggedErrors = 100;

    // This node's certificate and the nodes' CAs. Current is reloaded when the files change, so each handshake reads it
    // again. Its Validate checks that a certificate is from those CAs, but not which node it names.
    private readonly WatchedFiles<CertificateSet> _files;

    // Logs who still connects without TLS; null unless TLS is optional.
    private readonly PlaintextCallers? _plaintextCallers;
    private readonly ILogger _log;
    private readonly TimeProvider _time;

    // The open connections of other nodes, which are closed if their CA is no longer trusted.
    private readonly AdmittedPeers _admitted = new();

    // The rejections that were logged already. It is used as a set.
    private readonly ConcurrentDictionary<string, bool> _loggedErrors = [];
    private Member? _self;

    private NodeCertificates(TlsOptions options, TimeProvider time, ILogger log)
    {
        _plaintextCallers = options.IsOptional ? new PlaintextCallers(time, log) : null;
        _log = log;
        _time = time;
        Clients = options.ClientAuthorities is { } clients
            ? new ClientAuthorities(clients, options.IsClientRequired, time, log)
            : null;
        _files = new WatchedFiles<CertificateSet>(
            [options.Certificate, options.Key, options.Authorities],
            contents => CertificateSet.Read(options, contents),
            time,
            log,
            FindNewProblems
        );

        // Log every kind of problem that this node's own certificate has.
        Warn(_ => true);
    }

    /// <summary>Reads the files, and reads them again when they change.</summary>
    /// <param name="log">
    /// Gets a warning if the files later become unusable. The previous certificates then stay in use.
    /// </param>
    /// <exception cref="InvalidDataException">A file's content is invalid. The message names the file.</exception>
    /// <exception cref="IOException">A file can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be read.</exception>
    public static NodeCertificates Open(TlsOptions options, TimeProvider time, ILogger log) => new(options, time, log);

    /// <summary>
    /// Sets this node's id and addresses, once they are known. From then on a replacement certificate that names
    /// another node is rejected.
    /// </summary>
    public void SetSelf(Member self)
    {
        _self = self;
        // Only now can it be checked whether the certificate names this node and its addresses.
        Warn(reason => reason is CertificateProblems.Reason.Node or CertificateProblems.Reason.Address);
    }

    /// <summary>The certificate that this node presents now.</summary>
    public X509Certificate2 Certificate => _files.Current.Certificate;

    public CertificateChain Chain => _files.Current.Chain;

    /// <summary>Why the files on disk are not in use; null if they are.</summary>
    public string? FilesProblem => _files.Problem;

    public bool IsRotating => _files.Contains(RotationMark.OfAuthority);

    /// <summary>Whether plaintext connections are accepted too.</summary>
    public bool IsOptional => _plaintextCallers is not null;

    /// <summary>The CAs of clients' certificates; null if clients present none.</summary>
    public ClientAuthorities? Clients { get; }

    /// <summary>
    /// The TLS settings of the HTTP port. Clients are asked for a certificate if CAs for them are configured.
    /// </summary>
    public PortProtection ForClients =>
        new(
            () =>
                ServerOptions(
                    Clients is null
                        ? null
                        : (_, presented, chain, _) => AcceptsClient(Clients, presented as X509Certificate2, chain)
                ),
            _plaintextCallers
        )
        {
            // If a client certificate is required and this is none, it has passed as a node's. Track its connection, so
            // that it is closed when that CA is removed. A client needs no tracking, because its certificate is checked
            // again for each request.
            OnAccepted = (connection, presented, chain) =>
            {
                if (Clients is { IsRequired: true } && Clients.Identify(presented, chain).Error is not null)
                {
                    TrackNodeConnection(connection, presented, chain);
                }
            },
        };

    /// <summary>
    /// The TLS settings of the peer port. A peer must present a certificate from one of the nodes' CAs. Which node it
    /// claims to be is known only from its first frame, so <see cref="CheckCaller"/> checks that later.
    /// </summary>
    public PortProtection ForPeers =>
        new(
            () =>
                ServerOptions(
                    (_, presented, chain, _) =>
                        LogRejection("a connecting node", _files.Current.Validate(presented, chain)) is null
                ),
            _plaintextCallers
        )
        {
            OnAccepted = TrackNodeConnection,
        };

    /// <summary>Starts to watch the files and the open connections, until the result is disposed.</summary>
    public IAsyncDisposable StartWatching() => CertificateWatch.Start(_files, _admitted, _time, _log);

    /// <summary>The TLS settings for calling other nodes' HTTP API.</summary>
    /// <param name="known">
    /// The members that this node knows. The certificate must name one of them, or the requested host, which is all
    /// that a joining node can check.
    /// </param>
    public SslClientAuthenticationOptions ToNodes(Func<IEnumerable<Member>> known) =>
        ToServer(
            (sender, presented, chain, _) =>
                LogRejection("a called node", _files.Current.Validate(presented, chain)) is null
                && presented is X509Certificate2 certificate
                && (
                    MatchesHost(certificate, ((SslStream)sender).TargetHostName)
                    || known().Any(member => BelongsTo(certificate, member.Id, member))
                )
        );

    /// <summary>The TLS settings for calling this node over loopback, which its certificate need not name.</summary>
    public SslClientAuthenticationOptions ToItself() =>
        ToServer(
            (_, presented, chain, _) =>
                // Throw instead of returning false, so that the caller learns the reason, such as an expiry.
                _files.Current.Validate(presented, chain)
                    is { } error
                    ? throw new AuthenticationException(error)
                    : presented is not null
        );

    /// <summary>The TLS settings of one outgoing connection, which presents this node's current certificate.</summary>
    public SslClientAuthenticationOptions ToServer(RemoteCertificateValidationCallback accepts)
    {
        var options = LocalTls.ClientOptions(accepts, _files.Current.Context);
        // A resumed session has no certificate chain to check against other CAs.
        options.AllowTlsResume = false;
        return options;
    }

    /// <summary>Whether connections to a node use TLS. While TLS is optional, its URL decides.</summary>
    public bool Covers(Member to) => !IsOptional || to.Url.Scheme == Uri.UriSchemeHttps;

    /// <summary>Starts TLS on a connection to a peer, which must present the certificate of that node.</summary>
    public async ValueTask<Stream> ProtectAsync(Stream connection, Member to, CancellationToken token)
    {
        var set = _files.Current;
        string? error = null;
        var secured = new SslStream(connection);
        try
        {
            await secured.AuthenticateAsClientAsync(
                ToServer(
                    (_, presented, chain, _) =>
                    {
                        // The exception of a failed handshake lacks the reason, so it is kept for the log.
                        error = set.Validate(presented, chain) ?? CheckCaller(presented as X509Certificate2, to.Id, to);
                        if (error is null)
                        {
                            _admitted.Add(presented!, chain, () => connection.CanRead, () => Close(connection));
                        }

                        return error is null;
                    }
                ),
                token
            );
            return secured;
        }
        catch (AuthenticationException rejected)
        {
            await secured.DisposeAsync();
            throw new IOException(LogRejection(to.Id, error) ?? OneLine.Of(rejected), rejected);
        }
        catch
        {
            await secured.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Why a certificate is not that of the node named <paramref name="caller"/>; null if it is. <paramref
    /// name="known"/> is that member, if this node knows it yet.
    /// </summary>
    public string? CheckCaller(X509Certificate2? certificate, string caller, Member? known) =>
        certificate switch
        {
            // A plaintext connection has no certificate.
            null => IsOptional ? null : $"{caller} presented no certificate",
            _ when BelongsTo(certificate, caller, known) => null,
            _ => $"the certificate that {caller} presented names {string.Join(", ", NamesOf(certificate))}, and not "
                + $"{caller}"
                + (known is null ? "" : $" or {known.Url.Host}"),
        };

    private void TrackNodeConnection(ConnectionContext connection, X509Certificate2 presented, X509Chain? sent)
    {
        var closed = connection.ConnectionClosed;
        _admitted.Add(presented, sent, () => !closed.IsCancellationRequested, connection.Abort);
    }

    /// <summary>Ends an outgoing connection as if the other node had, so that its owner connects again.</summary>
    private static void Close(Stream connection)
    {
        try
        {
            (connection as NetworkStream)?.Socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception closed) when (closed is SocketException or ObjectDisposedException)
        {
            // It has just ended by itself.
        }
    }

    /// <summary>The TLS settings of one incoming connection.</summary>
    /// <param name="accepts">Judges the caller's certificate, or its absence; null to request none.</param>
    private SslServerAuthenticationOptions ServerOptions(RemoteCertificateValidationCallback? accepts) =>
        new()
        {
            ServerCertificateContext = _files.Current.Context,
            CertificateChainPolicy = LocalTls.Policy(),
            // This only requests a certificate. The callback decides about a caller without one.
            ClientCertificateRequired = accepts is not null,
            RemoteCertificateValidationCallback = accepts,
            // A resumed session has no certificate chain, so the caller could not be identified.
            AllowTlsResume = accepts is null,
        };

    /// <summary>
    /// Whether a client's handshake is accepted. If certificates are not required, even a bad one passes here, and is
    /// reported in the HTTP response, which says more than a failed connection. Other nodes call the HTTP API too, with
    /// their node certificates, so those pass as well.
    /// </summary>
    private bool AcceptsClient(ClientAuthorities clients, X509Certificate2? presented, X509Chain? chain)
    {
        var error = presented is null ? "it presented no certificate" : clients.Identify(presented, chain).Error;
        if (error is null || !clients.IsRequired || IsNodeCertificate(presented, chain))
        {
            return true;
        }

        _ = LogRejection("a client", error);
        return false;
    }

    private bool IsNodeCertificate(X509Certificate2? presented, X509Chain? sent) =>
        _files.Current.Validate(presented, sent) is null;

    /// <summary>
    /// Logs a validation error and returns it. A repeat is not logged, because rejected peers keep retrying.
    /// </summary>
    private string? LogRejection(string who, string? error)
    {
        if (_loggedErrors.Count > MaxLoggedErrors)
        {
            _loggedErrors.Clear();
        }

        if (error is not null && _loggedErrors.TryAdd(error, true))
        {
            LogDoubt(_log, who, error);
        }

        return error;
    }

    // Logs those problems of this node's own certificate whose kind the filter selects.
    private void Warn(Func<CertificateProblems.Reason, bool> about)
    {
        foreach (var (reason, text) in CertificateProblems.Of(_files.Current, _self))
        {
            if (about(reason))
            {
                LogOwn(_log, text);
            }
        }
    }

    /// <summary>
    /// Why a replacement certificate is rejected: it has a kind of problem that the current one does not have. Null if
    /// it may be used. A problem that both have makes nothing worse, and must not block a renewal.
    /// </summary>
    private string? FindNewProblems(CertificateSet now, CertificateSet next)
    {
        var had = CertificateProblems.Of(now, _self).Select(error => error.Reason).ToHashSet();
        var newProblems = CertificateProblems
            .Of(next, _self)
            .Where(error => !had.Contains(error.Reason))
            .Select(error => error.Text)
            .ToList();
        return newProblems.Count == 0 ? null : string.Join("; ", newProblems);
    }

    // Whether a certificate names the node's id, or the host of one of its addresses.
    internal static bool BelongsTo(X509Certificate2 certificate, string id, Member? member) =>
        MatchesHost(certificate, id)
        || (
            member is not null
            && (MatchesHost(certificate, member.Url.Host) || MatchesHost(certificate, member.Peer.Host))
        );

    // Whether a certificate's alternative names include a host. MatchesHostname throws for what is no host name, as a
    // node's id may be.
    internal static bool MatchesHost(X509Certificate2 certificate, string host) =>
        Uri.CheckHostName(host) != UriHostNameType.Unknown && LocalTls.Names(certificate, host);

    internal static IEnumerable<string> NamesOf(X509Certificate2 certificate)
    {
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault();
        return names is null
            ? [certificate.Subject]
            : names.EnumerateDnsNames().Concat(names.EnumerateIPAddresses().Select(address => address.ToString()));
    }

    [LoggerMessage(1803, LogLevel.Warning, "{Who} is not accepted as a member of the cluster: {Reason}")]
    private static partial void LogDoubt(ILogger log, string who, string reason);

    [LoggerMessage(1805, LogLevel.Warning, "{What}")]
    private static partial void LogOwn(ILogger log, string what);
}
