using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace RaftCluster.Tests;

/// <summary>Skips a test where the platform lacks what it needs, and says what that is.</summary>
internal static class Needs
{
    public static bool IsWine { get; } =
        OperatingSystem.IsWindows()
        && NativeLibrary.TryGetExport(NativeLibrary.Load("ntdll.dll"), "wine_get_version", out _);

    public static void Unix(string feature) => Assert.SkipWhen(OperatingSystem.IsWindows(), $"Windows lacks {feature}");

    public static void NoWine(string feature) => Assert.SkipWhen(IsWine, $"Wine lacks {feature}");

    /// <summary>Wine removes a name only when the file is closed, even if it is open through another link.</summary>
    public static void UnlinkOfOpenFiles() => NoWine("the removal of names of open files");

    public static void Ecdsa() => NoWine("ECDSA keys");

    /// <summary>The cipher of encrypted backups, which Wine and Windows 10 lack.</summary>
    public static void ChaCha20() =>
        Assert.SkipUnless(ChaCha20Poly1305.IsSupported, "this system lacks ChaCha20-Poly1305");

    /// <summary>Wine shows the host's devices and programs as files, but can't use them as Unix does.</summary>
    public static void UnixFile(string path) =>
        Assert.SkipWhen(OperatingSystem.IsWindows() || !File.Exists(path), $"this system lacks {path}");

    /// <summary>Of 127.0.0.0/8, macOS has only 127.0.0.1.</summary>
    public static void Loopback(IPAddress address)
    {
        using var probe = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(address, 0));
        }
        catch (SocketException absent) when (absent.SocketErrorCode == SocketError.AddressNotAvailable)
        {
            Assert.Skip($"this system lacks the loopback address {address}");
        }
    }
}
