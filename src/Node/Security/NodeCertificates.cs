using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Faults;

namespace RaftCluster.Node.Security;

/// <summary>
/// This node's certificate, and the CAs by which it knows the other nodes. A node is whoever shows a certificate of such a CA
/// that names it: by its id, or by the host of one of its addresses.
/// </summary>
internal sealed partial class NodeCertificates : IPeerProtection
{
    private readonly WatchedFiles<CertificateSet> _files;
    private readonly ClearCallers? _clear;
    private readonly ILogger _log;
    private string? _lastDoubt;
    private Member? _self;

    private NodeCertificates(TlsOptions options, TimeProvider time, ILogger log)
    {
        (_clear, _log) = (options.IsOptional ? new ClearCallers(time, log) : null, log);
        Clients = options.ClientAuthorities is { } clients ? new ClientAuthorities(clients, options.IsClientRequired, time, log) : null;
        _files = new WatchedFiles<CertificateSet>(
            [options.Certificate, options.Key, options.Authorities], contents => CertificateSet.Read(options, contents), time, log, Worse);
        Warn(_ => true);
    }

    /// <summary>Reads the files, and reads them again when they change.</summary>
    /// <param name="options">Where they are.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Told when what they hold can't be used: what was there before is used on then.</param>
    /// <exception cref="InvalidDataException">A file holds something else; it is named.</exception>
    /// <exception cref="IOException">A file can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be read.</exception>
    public static NodeCertificates Open(TlsOptions options, TimeProvider time, ILogger log) => new(options, time, log);

    /// <summary>Tells whose certificate it is to be, once that is known: from then on one that names somebody else is not taken.</summary>
    public void BeOf(Member self)
    {
        _self = self;
        Warn(reason => reason is CertificateDoubts.Reason.Node or CertificateDoubts.Reason.Address);
    }

    /// <summary>This node's certificate, as it is shown now.</summary>
    public X509Certificate2 Own => _files.Current.Own;

    /// <summary>Whether others may speak in clear for now.</summary>
    public bool IsOptional => _clear is not null;

    /// <summary>By whom clients' certificates are signed; null when clients show none.</summary>
    public ClientAuthorities? Clients { get; }

    /// <summary>What the port for clients speaks. They are asked for a certificate if there are CAs for such.</summary>
    public PortProtection ForClients => new(
        () => Clients is null ? new() { ServerCertificateContext = _files.Current.Context } : new()
        {
            ServerCertificateContext = _files.Current.Context,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = (_, shown, chain, _) => Takes(Clients, shown as X509Certificate2, chain),
            // A session that goes on brings no chain along.
            AllowTlsResume = false,
        },
        _clear);

    /// <summary>What the port for other nodes speaks: what they show must be of a CA of the nodes.</summary>
    public PortProtection ForPeers => new(
        () => new()
        {
            ServerCertificateContext = _files.Current.Context,
            ClientCertificateRequired = true,
            RemoteCertificateValidationCallback = (_, shown, chain, _) => Tell("a node that calls", _files.Current.Distrust(shown, chain)) is null,
        },
        _clear);

    /// <summary>How other nodes' HTTP API is spoken to.</summary>
    /// <param name="known">The members that this node knows; none when it knows none yet: then a host must be named as it was asked for.</param>
    public SslClientAuthenticationOptions ToNodes(Func<IEnumerable<Member>> known) => new()
    {
        RemoteCertificateValidationCallback = (asked, shown, chain, _) => _files.Current.Distrust(shown, chain) is null
            && shown is X509Certificate2 certificate
            && (Names(certificate, ((SslStream)asked).TargetHostName) || known().Any(member => IsOf(certificate, member.Id, member))),
        LocalCertificateSelectionCallback = Show,
    };

    /// <summary>How this node's own process is spoken to over loopback, which no certificate needs to name.</summary>
    public SslClientAuthenticationOptions ToItself() => new()
    {
        RemoteCertificateValidationCallback = (_, shown, chain, _) => _files.Current.Distrust(shown, chain) is null,
        LocalCertificateSelectionCallback = Show,
    };

    /// <inheritdoc/>
    public bool Covers(Member to) => !IsOptional || to.Url.Scheme == Uri.UriSchemeHttps;

    /// <inheritdoc/>
    public async ValueTask<Stream> ProtectAsync(Stream connection, Member to, CancellationToken token)
    {
        var set = _files.Current;
        string? doubt = null;
        var secured = new SslStream(connection);
        try
        {
            await secured.AuthenticateAsClientAsync(
                new SslClientAuthenticationOptions
                {
                    ClientCertificateContext = set.Context,
                    RemoteCertificateValidationCallback = (_, shown, chain, _) =>
                        (doubt = set.Distrust(shown, chain) ?? Doubt(shown as X509Certificate2, to.Id, to)) is null,
                },
                token).ConfigureAwait(false);
            return secured;
        }
        catch (AuthenticationException refused)
        {
            await secured.DisposeAsync().ConfigureAwait(false);
            throw new IOException(Tell(to.Id, doubt) ?? OneLine.Of(refused), refused);
        }
        catch
        {
            await secured.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <inheritdoc/>
    public string? Doubt(X509Certificate2? shown, string caller, Member? known) => shown switch
    {
        null => IsOptional ? null : $"{caller} shows no certificate",
        _ when IsOf(shown, caller, known) => null,
        _ => $"the certificate that {caller} shows names {string.Join(", ", NamesOf(shown))}, and not {caller}"
            + (known is null ? "" : $" or {known.Url.Host}"),
    };

    /// <summary>Shows this node's certificate to nodes that listen to nobody without one.</summary>
    private X509Certificate2 Show(object asked, string host, X509CertificateCollection own, X509Certificate? remote, string[] issuers) => _files.Current.Own;

    /// <summary>
    /// Whether a client is listened to. Where it needs no certificate, a wrong one is told in the answer, which says more than a
    /// connection that fails. The other nodes are clients, too.
    /// </summary>
    private bool Takes(ClientAuthorities clients, X509Certificate2? shown, X509Chain? chain)
    {
        var doubt = shown is null ? "it shows no certificate" : clients.Identify(shown, chain).Doubt;
        return doubt is null || !clients.IsRequired || IsOfNode(shown, chain) || Tell("a client", doubt) is null;
    }

    private bool IsOfNode(X509Certificate2? shown, X509Chain? sent)
    {
        var set = _files.Current;
        if (shown is null || set.Distrust(shown, sent) is null)
        {
            return shown is not null;
        }

        // Nodes send nothing along here, and what is between their CA and them is mostly the same for all.
        return CertificateSet.StatusOf(shown, set.Authorities, [.. set.Context.IntermediateCertificates]).Length == 0
            && (set.Name is null || Names(shown, set.Name));
    }

    /// <summary>Logs a doubt, but once while it is the same: who is doubted tries again and again.</summary>
    private string? Tell(string who, string? doubt)
    {
        if (doubt is not null && Interlocked.Exchange(ref _lastDoubt, doubt) != doubt)
        {
            LogDoubt(_log, who, doubt);
        }

        return doubt;
    }

    private void Warn(Func<CertificateDoubts.Reason, bool> about)
    {
        foreach (var (reason, text) in CertificateDoubts.Of(_files.Current, _self))
        {
            if (about(reason))
            {
                LogOwn(_log, text);
            }
        }
    }

    /// <summary>A certificate that others would refuse takes no place of one that they take. Where that one had the same fault, it is as it was.</summary>
    private string? Worse(CertificateSet now, CertificateSet next)
    {
        var had = CertificateDoubts.Of(now, _self).Select(doubt => doubt.Reason).ToHashSet();
        var worse = CertificateDoubts.Of(next, _self).Where(doubt => !had.Contains(doubt.Reason)).Select(doubt => doubt.Text).ToList();
        return worse.Count == 0 ? null : string.Join("; ", worse);
    }

    internal static bool IsOf(X509Certificate2 certificate, string id, Member? member) =>
        Names(certificate, id)
        || (member is not null && (Names(certificate, member.Url.Host) || Names(certificate, member.Peer.Host)));

    internal static bool Names(X509Certificate2 certificate, string host) =>
        Uri.CheckHostName(host) != UriHostNameType.Unknown && certificate.MatchesHostname(host.Trim('[', ']'), allowCommonName: false);

    internal static IEnumerable<string> NamesOf(X509Certificate2 certificate)
    {
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault();
        return names is null ? [certificate.Subject] : names.EnumerateDnsNames().Concat(names.EnumerateIPAddresses().Select(address => address.ToString()));
    }

    [LoggerMessage(1803, LogLevel.Warning, "{Who} is not accepted as a member of the cluster: {Reason}")]
    private static partial void LogDoubt(ILogger log, string who, string reason);

    [LoggerMessage(1805, LogLevel.Warning, "{What}")]
    private static partial void LogOwn(ILogger log, string what);
}
