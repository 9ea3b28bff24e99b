using System.Buffers;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// The destination of a reader's events, in the form that it requested. Nothing is sent until the output's owner
/// flushes it. A slice is what a reader of the change feed gets between two flushes.
/// </summary>
internal interface IFeedOutput
{
    /// <summary>How many bytes were written so far.</summary>
    long Written { get; }

    /// <summary>
    /// The bytes of a change that the caller holds back, to write it next. The caller sets this, so that the output
    /// reserves memory for them too.
    /// </summary>
    long PendingBytes { get; set; }

    /// <summary>Whether <see cref="TryReserve"/> has failed in this slice.</summary>
    bool LacksMemory { get; }

    /// <summary>Reserves memory for up to so many further bytes; false when the slice must end before them.</summary>
    bool TryReserve(long length);

    /// <summary>Writes an event that was rendered for all readers, or the part that passes a filter.</summary>
    /// <returns>False when there is no memory for it.</returns>
    bool Write(RenderedEvent rendered, ChangeFilter filter);

    /// <summary>Begins an event whose data comes in pieces.</summary>
    /// <param name="revision">The event's id; 0 for an event from which a reader can't resume.</param>
    /// <returns>Where its data goes; counted in <see cref="Written"/>.</returns>
    IBufferWriter<byte> BeginEvent(long revision);

    void EndEvent();
}
