using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Cli.Up;

/// <summary>One node of a cluster on this machine.</summary>
internal sealed record NodeLayout(string Id, Uri Http, string Peer, string Data)
{
    internal bool IsReplica { get; init; }

    internal string Log => Path.Combine(Data, "node.log");

    internal int PeerPort => int.Parse(Peer.AsSpan(Peer.LastIndexOf(':') + 1), CultureInfo.InvariantCulture);
}

/// <summary>The layout options from the command line; null where not specified.</summary>
internal sealed record LayoutOptions(string Folder, int? Nodes, int? HttpPort, int? PeerPort)
{
    /// <summary>The cluster's site name (<c>--site</c>). The cluster stores it, and the layout file does not.</summary>
    internal string? Site { get; init; }

    /// <summary>How many read replicas run this time. The layout file has none.</summary>
    internal int Replicas { get; init; }
}

/// <summary>
/// The nodes of a data folder, stored in its <c>raftctl.json</c> so that a second <c>up</c> resumes the same cluster.
/// The cluster's name is random, so nodes of two folders never mistake each other for members.
/// </summary>
internal sealed record ClusterLayout(string Folder, string Cluster, ImmutableArray<NodeLayout> Nodes)
{
    /// <summary>
    /// The cluster's site name, by which clusters that share tables with it know it; null keeps the current one.
    /// </summary>
    internal string? Site { get; private init; }

    internal const int DefaultNodes = 3;
    internal const int DefaultHttpPort = 8001;
    internal const int DefaultPeerPort = 7001;

    private const int Format = 1;
    private const string FileName = "raftctl.json";

    internal IEnumerable<NodeLayout> Voters => Nodes.Where(node => !node.IsReplica);

    internal Uri ConsoleUrl => new(Nodes[0].Http, "/ui");

    /// <summary>The members as a node's <c>--members</c> wants them.</summary>
    internal string Members =>
        string.Join(',', Voters.Select(node => $"{node.Id}={node.Http.GetLeftPart(UriPartial.Authority)}/{node.Peer}"));

    /// <summary>Reads the folder's layout, or plans a new one that <see cref="Save"/> then writes.</summary>
    /// <exception cref="UpRejectedException">
    /// The folder has other content, or a layout that contradicts the options.
    /// </exception>
    internal static ClusterLayout Open(LayoutOptions options)
    {
        var folder = Path.GetFullPath(options.Folder);
        var file = Path.Combine(folder, FileName);
        if (File.Exists(file))
        {
            return Checked(Read(folder, file), options) with { Site = options.Site };
        }

        // The folder is about to be created, so reject a path that looks like a mistake.
        if (PathText.FindMistake(options.Folder) is { } mistake)
        {
            throw new UpRejectedException($"--data '{PathText.Escape(options.Folder)}' {mistake}.");
        }

        // A new cluster needs an empty folder. Our own lock file and a new disk's lost+found do not count.
        if (
            Directory.Exists(folder)
            && Directory
                .EnumerateFileSystemEntries(folder)
                .Any(entry => Path.GetFileName(entry) is not (FolderLock.FileName or "lost+found"))
        )
        {
            throw new UpRejectedException(
                $"{folder} is not empty and was not created by 'raftctl up'; choose another directory with --data."
            );
        }

        return New(folder, options) with
        {
            Site = options.Site,
        };
    }

    /// <summary>Adds read replicas, on the ports after those of the last node.</summary>
    /// <exception cref="UpRejectedException">There are too few such ports.</exception>
    internal ClusterLayout WithReplicas(int count)
    {
        var (http, peer) = (Nodes[^1].Http.Port, Nodes[^1].PeerPort);
        if (Math.Max(http, peer) + count > ushort.MaxValue)
        {
            throw new UpRejectedException($"{Plural.Of(count, "replica")} would need ports above {ushort.MaxValue}.");
        }

        var replicas = Enumerable.Range(1, count).Select(n => OnLoopback(Folder, $"r{n}", http + n, peer + n));
        return this with { Nodes = [.. Nodes, .. replicas.Select(node => node with { IsReplica = true })] };
    }

    internal void Save()
    {
        var content = new LayoutFile(
            Format,
            Cluster,
            [.. Voters.Select(node => new LayoutNode(node.Id, node.Http.GetLeftPart(UriPartial.Authority), node.Peer))]
        );
        var file = Path.Combine(Folder, FileName);
        // Write and then rename, because a partial file would make the folder unusable.
        var temporary = file + ".new";
        File.WriteAllBytes(temporary, JsonSerializer.SerializeToUtf8Bytes(content, CliJson.Default.LayoutFile));
        DirectoryEntries.Move(temporary, file, overwrite: true);
    }

    private static ClusterLayout New(string folder, LayoutOptions options)
    {
        var count = options.Nodes ?? DefaultNodes;
        var http = options.HttpPort ?? DefaultHttpPort;
        var peer = options.PeerPort ?? DefaultPeerPort;
        var nodes = Enumerable.Range(0, count).Select(n => OnLoopback(folder, $"n{n + 1}", http + n, peer + n));
        return new ClusterLayout(folder, $"local-{Guid.NewGuid().ToString("N")[..12]}", [.. nodes]);
    }

    private static ClusterLayout Read(string folder, string file)
    {
        try
        {
            var read = JsonSerializer.Deserialize(File.ReadAllBytes(file), CliJson.Default.LayoutFile);
            return read is { Format: Format, Nodes.Count: > 0, Cluster: not null }
                ? new ClusterLayout(folder, read.Cluster, [.. read.Nodes.Select(node => LayoutOf(folder, node))])
                : throw new UpRejectedException($"{file} was written by another version of raftctl.");
        }
        catch (Exception broken) when (broken is JsonException or UriFormatException or FormatException)
        {
            throw new UpRejectedException($"{file} is corrupt: {broken.Message}");
        }
    }

    /// <summary>
    /// Returns the stored layout, or throws if the options specify another node count or other ports.
    /// </summary>
    private static ClusterLayout Checked(ClusterLayout layout, LayoutOptions options)
    {
        if (options.Nodes is { } count && count != layout.Nodes.Length)
        {
            throw new UpRejectedException(
                $"{layout.Folder} holds a cluster of {Plural.Of(layout.Nodes.Length, "node")}, not {count}; leave "
                    + "--nodes out to reuse it, or choose another directory with --data."
            );
        }

        var http = layout.Nodes[0].Http.Port;
        var peer = layout.Nodes[0].PeerPort;
        return (options.HttpPort ?? http) == http && (options.PeerPort ?? peer) == peer
            ? layout
            : throw new UpRejectedException(
                $"{layout.Folder} holds a cluster with HTTP from port {http} and peers from port {peer}; leave "
                    + "--http-port and --peer-port out to reuse it, or choose another directory with --data."
            );
    }

    private static NodeLayout OnLoopback(string folder, string id, int http, int peer) =>
        LayoutOf(folder, new LayoutNode(id, $"http://127.0.0.1:{http}", $"127.0.0.1:{peer}"));

    private static NodeLayout LayoutOf(string folder, LayoutNode node) =>
        new(node.Id, new Uri(node.Http), node.Peer, Path.Combine(folder, node.Id));
}
