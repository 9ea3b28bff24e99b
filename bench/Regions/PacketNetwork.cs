using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Regions;

/// <summary>
/// Gives each node a network namespace with a TUN device, and forwards the IP packets between them. It delays, limits
/// and drops those between two nodes, so the kernel's TCP meets a long link even where the kernel has no netem. This
/// process is a client in every region: a veth pair connects it to each node, so its packets cost no forwarding.
/// </summary>
internal sealed partial class PacketNetwork(Links links) : IAsyncDisposable
{
    private const int Client = Links.Nodes;
    private const int MaxPacket = 1500;

    // The last byte of the destination address in an IPv4 header.
    private const int DestinationAt = 19;

    /// <summary>A link buffers as much as it carries in this time, and drops what arrives beyond that.</summary>
    private const int BufferMs = 100;

    // 198.18.0.0/15 is reserved for benchmarks.
    private readonly byte _subnet = (byte)Random.Shared.Next(256);
    private readonly List<FileStream> _devices = [];
    private readonly List<Process> _namespaces = [];

    private long[,] _bytes = new long[Links.Nodes, Links.Nodes];

    // The packets on their way, by the timestamp of their arrival. It is also the lock of the fields below.
    private readonly PriorityQueue<(int To, byte[] Packet), (long Arrives, long Order)> _inFlight = new();
    private readonly long[,] _busyUntil = new long[Links.Nodes, Links.Nodes];
    private long _sent;
    private bool _isDisposed;

    /// <summary>The links between the nodes. They may change while the nodes run.</summary>
    public Links Links { get; set; } = links;

    /// <summary>Whether packets between nodes pass at once too, to prepare a measurement quickly.</summary>
    public bool IsBypassed { get; set; }

    /// <summary>The bytes that each node has sent to each other since the last call.</summary>
    public long[,] TakeBytes() => Interlocked.Exchange(ref _bytes, new long[Links.Nodes, Links.Nodes]);

    /// <summary>Where a node runs, by its number from 0.</summary>
    public ServerHost HostOf(int node) =>
        new(
            new IPAddress([198, 18, _subnet, (byte)(node + 1)]),
            node == Client ? [] : ["nsenter", "--net", "--target", ProcessIdOf(node)]
        );

    /// <summary>Creates the namespaces and the devices.</summary>
    /// <exception cref="IOException">This machine does not allow it.</exception>
    public async Task StartAsync(CancellationToken stop)
    {
        if (!OperatingSystem.IsLinux() || !Environment.IsPrivilegedProcess)
        {
            throw new IOException("this needs root on Linux, for network namespaces");
        }

        for (var node = 0; node < Links.Nodes; node++)
        {
            var device = DeviceOf(node);
            _devices.Add(new FileStream(OpenDevice(device), FileAccess.ReadWrite, bufferSize: 0));

            // The namespace lasts as long as this process holds the pipe to cat.
            var start = new ProcessStartInfo("unshare", ["--net", "sh", "-c", "echo && exec cat"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            };
            _namespaces.Add(Process.Start(start)!);
            _ = await _namespaces[node].StandardOutput.ReadLineAsync(stop);
            var (address, client) = (HostOf(node).Address, HostOf(Client).Address);
            await IpAsync(Client, $"link set {device} netns {ProcessIdOf(node)}", stop);
            await IpAsync(node, "link set lo up", stop);
            await IpAsync(node, $"address add {address}/24 dev {device}", stop);
            await IpAsync(node, $"link set {device} txqueuelen 10000 up", stop);

            await IpAsync(Client, $"link add {device} up type veth peer name client netns {ProcessIdOf(node)}", stop);
            await IpAsync(Client, $"address add {client} peer {address} dev {device}", stop);
            await IpAsync(node, "link set client up", stop);
            await IpAsync(node, $"route add {client} dev client src {address}", stop);
        }

        foreach (var host in Enumerable.Range(0, Links.Nodes))
        {
            new Thread(() => Forward(host)) { IsBackground = true }.Start();
        }

        new Thread(DeliverWhenDue) { IsBackground = true }.Start();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_inFlight)
        {
            _isDisposed = true;
            Monitor.Pulse(_inFlight);
        }

        foreach (var holder in _namespaces)
        {
            holder.StandardInput.Close();
            await holder.WaitForExitAsync();
            holder.Dispose();
        }

        _devices.ForEach(device => device.Dispose());
    }

    private static string DeviceOf(int host) =>
        string.Create(CultureInfo.InvariantCulture, $"rcb{Environment.ProcessId}x{host}");

    private static SafeFileHandle OpenDevice(string name)
    {
        const nuint SetInterface = 0x400454CA;
        const short TunWithoutHeaders = 0x1001;
        const int FlagsAt = 16;

        var device = File.OpenHandle("/dev/net/tun", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        var request = new byte[40];
        Encoding.ASCII.GetBytes(name, request);
        BitConverter.GetBytes(TunWithoutHeaders).CopyTo(request, FlagsAt);
        return Control(device, SetInterface, request) == 0
            ? device
            : throw new IOException($"no TUN device can be created: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle device, nuint request, [In, Out] byte[] argument);

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int Sleep(uint microseconds);

    private static long Ticks(double milliseconds) => (long)(milliseconds * Stopwatch.Frequency / 1000);

    private string ProcessIdOf(int node) => _namespaces[node].Id.ToString(CultureInfo.InvariantCulture);

    private async Task IpAsync(int host, string arguments, CancellationToken stop)
    {
        string[] command = [.. HostOf(host).Launcher, "ip", .. arguments.Split(' ')];
        using var ip = Process.Start(command[0], command[1..]);
        await ip.WaitForExitAsync(stop);
        if (ip.ExitCode != 0)
        {
            throw new IOException($"'{string.Join(' ', command)}' failed");
        }
    }

    private void Forward(int from)
    {
        var buffer = new byte[MaxPacket];
        try
        {
            while (true)
            {
                var packet = buffer[.._devices[from].Read(buffer)];
                var isIPv4 = packet.Length > DestinationAt && packet[0] >> 4 == 4;
                if (!isIPv4 || packet[DestinationAt] - 1 is not (>= 0 and < Links.Nodes and var to))
                {
                    continue;
                }

                _bytes[from, to] += packet.Length;
                if (IsBypassed)
                {
                    Deliver(to, packet);
                }
                else if (Random.Shared.Next(1000) >= Links.LossPerThousand)
                {
                    Send(from, to, packet);
                }
            }
        }
        catch (Exception gone) when (gone is IOException or ObjectDisposedException)
        {
            // The device has ended with its namespace.
        }
    }

    private void Send(int from, int to, byte[] packet)
    {
        lock (_inFlight)
        {
            var now = Stopwatch.GetTimestamp();
            var leaves = Math.Max(now, _busyUntil[from, to]);
            if (leaves - now > Ticks(BufferMs))
            {
                return;
            }

            _busyUntil[from, to] = leaves + Ticks(Links.TimeFor(packet.Length));
            _inFlight.Enqueue((to, packet), (_busyUntil[from, to] + Ticks(Links.Between(from, to) / 2.0), _sent++));
            Monitor.Pulse(_inFlight);
        }
    }

    private void DeliverWhenDue()
    {
        while (TakeDue() is var (to, packet))
        {
            Deliver(to, packet);
        }
    }

    private (int To, byte[] Packet)? TakeDue()
    {
        while (true)
        {
            TimeSpan left;
            lock (_inFlight)
            {
                if (_isDisposed)
                {
                    return null;
                }

                if (!_inFlight.TryPeek(out _, out var next))
                {
                    Monitor.Wait(_inFlight);
                    continue;
                }

                left = Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), next.Arrives);
                if (left <= TimeSpan.Zero)
                {
                    return _inFlight.Dequeue();
                }

                if (left.TotalMilliseconds >= 1)
                {
                    Monitor.Wait(_inFlight, (int)left.TotalMilliseconds);
                    continue;
                }
            }

            // A monitor waits for whole milliseconds, which would double a round trip of 1 ms.
            _ = Sleep((uint)left.TotalMicroseconds);
        }
    }

    private void Deliver(int to, byte[] packet)
    {
        try
        {
            _devices[to].Write(packet);
        }
        catch (Exception gone) when (gone is IOException or ObjectDisposedException)
        {
            // The device has ended, so the packet is lost.
        }
    }
}
