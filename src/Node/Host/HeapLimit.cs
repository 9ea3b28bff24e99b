using System.Globalization;

namespace RaftCluster.Node.Host;

/// <summary>
/// Makes <c>DOTNET_GCHeapHardLimit=0x…</c> work in the packages. Their runtime reads the number only without the prefix
/// that Microsoft's documentation shows, and ignores it silently otherwise.
/// </summary>
internal static class HeapLimit
{
    /// <summary>To be called before anything reads the heap's size.</summary>
    public static void Apply()
    {
        // Only the natively compiled packages have the problem, and they support no dynamic code.
        if (
            ReadPrefixed(Environment.GetEnvironmentVariable("DOTNET_GCHeapHardLimit")) is { } bytes
            && !System.Runtime.CompilerServices.RuntimeFeature.IsDynamicCodeSupported
        )
        {
            AppContext.SetData("GCHeapHardLimit", bytes);
            GC.RefreshMemoryLimit();
        }
    }

    /// <summary>The bytes of a hexadecimal number with <c>0x</c>; null for any other text, and for zero.</summary>
    internal static ulong? ReadPrefixed(string? text) =>
        text?.Trim() is ['0', 'x' or 'X', .. var digits]
        && ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var bytes)
        && bytes > 0
            ? bytes
            : null;
}
