using System.Globalization;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// The hosts that a node may connect to for one purpose (<c>--webhook-allow</c>, <c>--issuer-allow</c>). A name in the
/// list permits only its public addresses. Any other address needs its network in the list, so that the owner of a name
/// can't point it into the node's own network.
/// </summary>
/// <remarks>
/// For example, the entry <c>hooks.example.com</c> is not enough if that name resolves to 10.1.2.3. The list then also
/// needs that address, or a network such as <c>10.1.0.0/16</c>.
/// </remarks>
public sealed class HostAllowList
{
    private const string Localhost = "localhost";

    // The longest name that DNS allows.
    private const int MaxNameLength = 253;

    private readonly Rule[] _rules;
    private readonly string _option;
    private readonly string _purpose;

    private HostAllowList(string option, string purpose, Rule[] rules)
    {
        _option = option;
        _purpose = purpose;
        _rules = rules;
    }

    /// <summary>The default of <c>--webhook-allow</c>, which allows nothing.</summary>
    public static HostAllowList ForWebhooks { get; } = new("--webhook-allow", "webhooks", rules: []);

    /// <summary>The default of <c>--issuer-allow</c>, which allows nothing.</summary>
    public static HostAllowList ForIssuers { get; } = new("--issuer-allow", "fetches of issuers' keys", rules: []);

    public bool IsEmpty => _rules.Length == 0;

    /// <summary>
    /// The list for the same purpose that allows these comma-separated names, addresses and networks.
    /// </summary>
    public HostAllowList Allow(string text, Action<string> reportError)
    {
        List<Rule> rules = [];
        foreach (var entry in text.Split([',', ' ', '\t', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries))
        {
            if (ReadRule(entry) is not { } rule)
            {
                reportError(
                    $"'{entry}' is not a host or network: write it without a path, such as hooks.example.com, "
                        + "*.example.com, 10.1.0.0/16 or http://10.1.2.3:8080"
                );
                continue;
            }

            rules.Add(rule);

            // A name permits only public addresses, so localhost also needs rules for the loopback addresses.
            if (rule.Name == Localhost)
            {
                rules.Add(rule with { Name = null, Network = NetworkOfOnly(IPAddress.Loopback) });
                rules.Add(rule with { Name = null, Network = NetworkOfOnly(IPAddress.IPv6Loopback) });
            }
        }

        return new(_option, _purpose, [.. rules]);
    }

    /// <summary>Checks a URL as far as possible without resolving its host name.</summary>
    /// <returns>Why the URL is rejected; null if it is allowed.</returns>
    public string? Validate(Uri url)
    {
        if (IsEmpty)
        {
            return $"{_purpose} are off: start every node with {_option} {SuggestedEntry(url)}";
        }

        var host = HostOf(url);
        if (host.Length is 0 or > MaxNameLength)
        {
            return "the URL's host is not a valid name";
        }

        if (IpText.TryParse(host, out var address))
        {
            return Validate(url, address);
        }

        if (host == Localhost)
        {
            // It is allowed if either of its two addresses is.
            return Validate(url, IPAddress.IPv6Loopback) is null ? null : Validate(url, IPAddress.Loopback);
        }

        var named = Array.FindAll(_rules, rule => rule.HasPort(url.Port) && rule.HasName(host));
        if (named.Length == 0)
        {
            return $"{url.Authority} is not allowed: add {SuggestedEntry(url)} to {_option} of every node";
        }

        return url.Scheme == Uri.UriSchemeHttp && !Array.Exists(named, rule => rule.AllowsHttp) ? NeedsTls(url) : null;
    }

    /// <summary>Checks an address that a URL contains, or that its host name resolves to.</summary>
    /// <returns>Why the node must not connect to it; null when it may.</returns>
    public string? Validate(Uri url, IPAddress address)
    {
        var host = HostOf(url);

        // An IPv6 address may wrap the IPv4 address that the connection really reaches.
        var reached = SpecialNetworks.Unwrap(address);

        // The private, loopback or otherwise special network of that address; null for a public address.
        var special = SpecialNetworks.Of(reached);
        var rulesForPort = Array.FindAll(_rules, rule => rule.HasPort(url.Port));
        var named = Array.FindAll(rulesForPort, rule => rule.HasName(host));
        var networks = Array.FindAll(rulesForPort, rule => rule.HasAddress(reached, special));

        // A special address needs a rule for its network. For a public one, a rule for its name is enough too.
        if (networks.Length == 0 && special is not null)
        {
            var subject = IpText.TryParse(host, out _) ? $"{reached} is" : $"{host} resolves to {reached}, which is";
            return $"{subject} not a public address: add it or its network to {_option} of every node";
        }

        if (networks.Length == 0 && named.Length == 0)
        {
            return $"{url.Authority} is not allowed: add {SuggestedEntry(url)} to {_option} of every node";
        }

        // Loopback traffic needs no encryption.
        var mayUseHttp = IPAddress.IsLoopback(address) || named.Concat(networks).Any(rule => rule.AllowsHttp);
        return url.Scheme == Uri.UriSchemeHttp && !mayUseHttp ? NeedsTls(url) : null;
    }

    private string NeedsTls(Uri url) =>
        $"{url.Authority} needs https: use it, or add http://{url.Authority} to {_option} of every node";

    private static string SuggestedEntry(Uri url) =>
        url.Scheme == Uri.UriSchemeHttp && !url.IsLoopback ? $"http://{url.Host}" : url.Host;

    /// <summary>The host in ASCII; empty if it has characters that no name may have.</summary>
    private static string HostOf(Uri url)
    {
        try
        {
            return url.IdnHost.TrimEnd('.');
        }
        catch (UriFormatException)
        {
            return "";
        }
    }

    /// <summary>The network that has only this address.</summary>
    private static IPNetwork NetworkOfOnly(IPAddress address) =>
        new(address, address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128);

    /// <summary>
    /// Parses <c>[scheme://]host[:port]</c>, whose host is a network, an address, <c>*</c>, or a name with an optional
    /// <c>*.</c> in front; null if it is invalid. Only an entry with <c>http://</c> allows plain HTTP.
    /// </summary>
    private static Rule? ReadRule(string entry)
    {
        var allowsHttp = entry.StartsWith("http://", StringComparison.OrdinalIgnoreCase);
        var hasScheme = allowsHttp || entry.StartsWith("https://", StringComparison.OrdinalIgnoreCase);
        var host = (hasScheme ? entry[(entry.IndexOf('/', StringComparison.Ordinal) + 2)..] : entry).TrimEnd('/');
        if (!TryRemovePort(ref host, out var port))
        {
            return null;
        }

        // A network, such as 10.1.0.0/16.
        if (host.Contains('/', StringComparison.Ordinal))
        {
            return IsCanonical(host.Split('/')[0]) && IpText.TryParseNetwork(host, out var network)
                ? new Rule(Name: null, network, port, allowsHttp)
                : null;
        }

        if (IpText.TryParse(host, out var address))
        {
            return IsCanonical(host)
                ? new Rule(Name: null, NetworkOfOnly(SpecialNetworks.Unwrap(address)), port, allowsHttp)
                : null;
        }

        if (host == "*")
        {
            return new Rule(host, Network: null, port, allowsHttp);
        }

        // Pass the name through a URL, so that it is stored in the same ASCII form as the hosts that it is compared
        // with.
        var star = host.StartsWith("*.", StringComparison.Ordinal) ? "*." : "";
        var name = host[star.Length..];
        return
            Uri.CheckHostName(name) == UriHostNameType.Dns
            && UrlText.TryParse($"https://{name}", out var url)
            && HostOf(url).Length > 0
            ? new Rule(star + HostOf(url), Network: null, port, allowsHttp)
            : null;
    }

    /// <summary>Removes the port from the end of a host. The port is 0 if there is none.</summary>
    /// <returns>False if the port is invalid.</returns>
    private static bool TryRemovePort(ref string host, out int port)
    {
        // The last colon starts a port, unless it is part of an IPv6 address without brackets. So "host:80" and
        // "[::1]:80" have one, and "::1" has none.
        port = 0;
        var colon = host.LastIndexOf(':');
        var hasPort = colon > 0 && (host[colon - 1] == ']' || host.IndexOf(':', StringComparison.Ordinal) == colon);
        if (!hasPort)
        {
            return true;
        }

        var isNumber = int.TryParse(host[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out port);
        host = host[..colon];
        return isNumber && port is >= 1 and <= IPEndPoint.MaxPort;
    }

    /// <summary>
    /// Whether an address is IPv6, or IPv4 in canonical form. The parser reads <c>10.1</c> as 10.0.0.1 and
    /// <c>010.0.0.1</c> as 8.0.0.1, which users do not intend.
    /// </summary>
    private static bool IsCanonical(string text) =>
        IpText.TryParse(text, out var address)
        && (address.AddressFamily == AddressFamily.InterNetworkV6 || address.ToString() == text);

    /// <summary>One entry: a name or a network. Port 0 matches all ports.</summary>
    private sealed record Rule(string? Name, IPNetwork? Network, int Port, bool AllowsHttp)
    {
        public bool HasPort(int port) => Port == 0 || Port == port;

        public bool HasName(string host) =>
            Name switch
            {
                null => false,
                "*" => true,
                ['*', .. var ending] => host.EndsWith(ending, StringComparison.Ordinal),
                _ => host == Name,
            };

        /// <summary>
        /// Whether the rule's network contains an address. A network that is wider than the address's special network,
        /// such as 0.0.0.0/0, does not allow it.
        /// </summary>
        public bool HasAddress(IPAddress address, IPNetwork? special) =>
            Network is { } network
            && network.BaseAddress.AddressFamily == address.AddressFamily
            && network.Contains(address)
            && network.PrefixLength >= (special?.PrefixLength ?? 0);
    }
}
