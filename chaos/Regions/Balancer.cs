using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.Chaos.Drills;

namespace RaftCluster.Chaos.Regions;

/// <summary>The HAProxy of one region's clients, with the manual's file. It outlives the region's nodes.</summary>
internal sealed partial class Balancer(World world, Region home)
{
    public const string Program = "/usr/sbin/haproxy";

    private const string Section = "proxies.md#haproxy-between-regions";

    private readonly Host _host = new(world.Drill, home.Number, $"{home}-haproxy", HostRole.Workstation, "")
    {
        Release = world.Drill.Current,
    };

    /// <summary>It does not run as root, so it can't have port 443.</summary>
    public Uri Url => new($"https://{_host.Address}:8443");

    private string AdminSocket => _host.PathOf("admin.sock");

    public Task StartAsync()
    {
        var file = world.Drill.Page(Section).Text.Split("```haproxy\n")[1].Split("```")[0];
        var examples = Server().Matches(file).Select(line => line.Groups["options"].Value).ToList();
        var servers =
            from region in world.Regions
            from host in region.Hosts
            select $"    server {host} {new Uri(host.Url).Authority}{(region == home ? examples[0] : examples[^1])}\n";
        _host.Write("/etc/raftcluster/ca.crt", world.Drill.Operator.Read(Access.CaFile));
        _host.Write(
            "haproxy.cfg",
            Server()
                .Replace(file, "")
                .Replace("0.0.0.0:443", Url.Authority, StringComparison.Ordinal)
                .Replace("/run/haproxy/admin.sock", AdminSocket, StringComparison.Ordinal)
                .Replace("/etc/raftcluster", _host.PathOf("/etc/raftcluster"), StringComparison.Ordinal)
                + string.Concat(servers)
        );
        _host.Start(new($"{Program} -db -n 200 -f haproxy.cfg"));
        return world.Drill.UntilAsync(
            $"{_host} runs",
            () =>
                _host.IsUp
                    ? Task.FromResult(File.Exists(AdminSocket) ? null : "it has no socket")
                    : throw new DrillException($"{_host} has exited:\n{_host.Log}")
        );
    }

    /// <summary>Keeps clients away from a region, or lets them return to it.</summary>
    /// <param name="verb"><c>disable</c> or <c>enable</c>.</param>
    /// <param name="region">The region.</param>
    public async Task SwitchAsync(string verb, Region region)
    {
        foreach (var host in region.Hosts)
        {
            var command = world.Drill.Page(Section)[$"{verb} server"].Replace(("eu1", host.Id));
            world.Drill.Record(_host, command);
            using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(AdminSocket));
            _ = await socket.SendAsync(Encoding.ASCII.GetBytes($"{command}\n"));
            using var reader = new StreamReader(new NetworkStream(socket));
            var complaint = (await reader.ReadToEndAsync()).Trim();
            DrillException.ThrowUnless(complaint == "", $"{_host} rejects '{command}': {complaint}");
        }
    }

    /// <summary>Stops it, and notes a fault if its health checks have ever left it without a region.</summary>
    public async Task StopAsync()
    {
        await _host.KillAsync();
        var lines = _host.Log.Split('\n');
        var first = Array.FindIndex(lines, line => line.Contains("has no server available", StringComparison.Ordinal));
        world.Expect(
            first < 0,
            $"no region was fit for {_host}:\n{string.Join('\n', lines.Take(first).TakeLast(world.Regions.Count))}"
        );
    }

    [GeneratedRegex(@"^ +server \S+ \S+(?<options>.*)\n", RegexOptions.Multiline)]
    private static partial Regex Server();
}
