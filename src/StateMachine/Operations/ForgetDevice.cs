using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>Removes a device's last outcome, and releases it from its token's quota.</summary>
    /// <param name="Key">Its key in <see cref="SystemTables.Devices"/>.</param>
    public sealed record ForgetDevice(ReadOnlyMemory<byte> Key) : Operation(SystemTables.Devices)
    {
        internal override OperationKind Kind => OperationKind.ForgetDevice;

        internal override string Label => "forget-device";

        internal override byte Format => EntryFormats.OfDeviceQuotas;

        internal override bool Grows => false;

        /// <inheritdoc/>
        public override TouchedKeys[] Touches() => [];

        internal static ForgetDevice Read(scoped ref SpanReader reader) => new(reader.ReadKey());

        internal override void Write(ByteWriter writer) => writer.WriteKey(Key.Span);

        internal override OperationResult? Evaluate(in OperationContext context) =>
            new OperationResult.Deleted(DeviceRows.Forget(context.Rows, Key.Span));

        private protected override string Details() => FormatRow(Key);

        private protected override void WriteDetails(Utf8JsonWriter json) => WriteRow(json, Key);
    }
}
