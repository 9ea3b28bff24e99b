using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Migrations;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Host;

/// <summary>
/// Keeps a node from serving its data with less protection than its operator has asked for. The option reader can't:
/// it knows neither the earlier starts, nor the stored addresses that replace its defaults.
/// </summary>
internal static partial class ProtectionChecks
{
    /// <summary>Checks that a start on an existing directory drops neither TLS nor authentication unasked.</summary>
    public static StartFault? DropFault(NodeOptions options, DataFolder folder, ILogger log)
    {
        // Store what the audit log shows before this start adds its own line, which a retry would take for the last.
        if (folder.Identity.LastStart is null && folder.Record(InferLastStart(options, folder)) is { } unwritten)
        {
            return unwritten;
        }

        // Without TLS, the option reader accepts only an http URL. So one that is given asks for plain HTTP, unless
        // the network can reach it: an old unit file has such a URL too.
        var asksForHttp =
            options.SpecifiedValues.Any(static option => option.Name is "http" or "members") && IsLoopback(options);
        var (last, next) = (folder.Identity.LastStart!, LastStart.Of(options));
        var dropped = string.Join(" and ", last.DroppedBy(next, asksForHttp));
        if (dropped.Length == 0 && (next.Authenticates || !last.MayHaveHadTokens))
        {
            return null;
        }

        // An --insecure that was there before asks for nothing.
        if (next.HasInsecureOption && !last.HasInsecureOption)
        {
            LogDropped(log, options.Node, dropped.Length > 0 ? dropped : "the tokens that it may have had");
            return null;
        }

        var lack =
            dropped.Length > 0
                ? $"was protected by {dropped}, which this start lacks: add what is missing"
                : "is of an earlier release, which did not record whether it required tokens: add --admin-token-file";
        var remedy = last.HasInsecureOption
            ? "the node needs --insecure anew, because it has had that option already. Start it once with the "
                + "protection and without --insecure, if necessary with --listen 127.0.0.1. Then start it with "
                + "--insecure"
            : "start the node once with --insecure";
        return new StartFault(
            ExitCode.Usage,
            $"the data in {folder.Path} {lack}. To run without that protection, {remedy}"
        );
    }

    /// <summary>Checks the addresses that the node is about to bind, and then records the start.</summary>
    /// <param name="options">The options with the node's final addresses.</param>
    public static StartFault? ListenFault(NodeOptions options, DataFolder folder)
    {
        // The advertised address may be a host name, which gives none to listen on.
        if ((Addresses.CheckListen(options.Http, options.Peer, options.Listen) ?? WhyNotBindable(options)) is { } error)
        {
            return new StartFault(ExitCode.Usage, error);
        }

        var start = (folder.Identity.LastStart ?? new LastStart()).Then(LastStart.Of(options));
        IPEndPoint[] bound = [options.HttpEndPoint, options.PeerEndPoint];
        return !start.AllowsRemote && Array.Find(bound, port => !IPAddress.IsLoopback(port.Address)) is { } remote
            ? new StartFault(
                ExitCode.Usage,
                $"the address {remote}, which is stored in {folder.Path}, {OptionReader.NotLoopback(start.TlsOptional)}"
            )
            : folder.Record(start);
    }

    /// <summary>Why no machine could listen on the node's two addresses; null if one could.</summary>
    public static string? WhyNotBindable(NodeOptions options)
    {
        var (http, peer) = (options.HttpEndPoint, options.PeerEndPoint);
        if (http.Equals(peer))
        {
            return $"--http and --peer would both listen on {http}: give them different ports";
        }

        // A URL does not keep the zone of its address.
        return Array.Find([http.Address, peer.Address], one => one is { IsIPv6LinkLocal: true, ScopeId: 0 }) is { } bare
            ? $"the link-local address {bare} needs a network interface: specify it as in --listen {bare}%eth0"
            : null;
    }

    /// <summary>Why a node without data exits when it meets a member that requires more of its clients.</summary>
    public static StartFault ExposureFault(string member, ClientAuthentication required) =>
        new(
            ExitCode.Usage,
            $"{member} runs with "
                + (required == ClientAuthentication.Token ? "--admin-token-file" : "--tls-client-required")
                + ", which this start lacks: add it. A node can turn that protection off only after it has caught up"
        );

    private static bool IsLoopback(NodeOptions options) =>
        !LastStart.IsRemote(new Member(options.Node, options.Http, options.Peer))
        && (options.Listen is null || Addresses.IsLoopback(options.Listen.ToString()));

    private static LastStart InferLastStart(NodeOptions options, DataFolder folder) =>
        AuditedStarts.Last(
            folder.Identity.SelfIn(folder.ReadMembers()),
            options.AuditLog ?? folder.PathOf(AuditLog.FileName)
        );

    [LoggerMessage(47, LogLevel.Warning, "node {Node} no longer has {Options}, and starts because of --insecure")]
    private static partial void LogDropped(ILogger log, string node, string options);
}
