using System.Text.Json;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Removes a device's row, which has the outcome of its last upload. The device then no longer counts against its
    /// token's quota.
    /// </summary>
    /// <param name="Key">Its key in <see cref="SystemTables.Devices"/>.</param>
    public sealed record ForgetDevice(ReadOnlyMemory<byte> Key) : Operation(SystemTables.Devices)
    {
        internal override OperationKind Kind => OperationKind.ForgetDevice;

        internal override string Label => "forget-device";

        internal override bool Grows => false;

        /// <summary>
        /// No keys are checked against token scopes or lock guards, because only administrators may request this.
        /// </summary>
        public override TouchedKeys[] Touches() => [];

        internal static ForgetDevice Read(scoped ref SpanReader reader) => new(reader.ReadKey());

        internal override void Write(ByteWriter writer) => writer.WriteKey(Key.Span);

        internal override OperationResult? Evaluate(in OperationContext context) =>
            new OperationResult.Deleted(Existed: DeviceRows.Forget(context.Rows, Key.Span));

        private protected override string Details() => FormatRow(Key);

        private protected override void WriteDetails(Utf8JsonWriter json) => WriteRow(json, Key);
    }
}
