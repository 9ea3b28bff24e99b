using System.Text.Json;

namespace RaftCluster.Node.Http;

/// <summary>An answer that is made whole in memory, and may be long.</summary>
internal static class LongAnswer
{
    /// <summary>The writer asks for so much at a time, and a buffer that lacks it doubles.</summary>
    private const int Spare = 4096;

    /// <summary>Ends an answer of about some length, which takes its room before it takes the memory.</summary>
    public static ValueTask EndAsync(Call call, Action<Utf8JsonWriter> write, long length) =>
        call.RefuseLongAnswer(length) is { } refusal
            ? call.RefuseAsync(refusal)
            : call.EndJsonAsync(write, (int)Math.Min(length + Spare, 64 << 20));
}
