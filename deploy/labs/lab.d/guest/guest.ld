/* Loaded at 1 MiB; everything above 2 MiB is the guest's working set. */
ENTRY(_start)
PHDRS { all PT_LOAD FLAGS(7); }
SECTIONS
{
    . = 1M;
    .text : { KEEP(*(.multiboot)) *(.text .text.*) } :all
    .rodata : { *(.rodata .rodata.*) } :all
    .data : { *(.data .data.*) } :all
    .tracked : { *(.tracked) } :all
    .bss : { *(.bss .bss.* COMMON) } :all
    /DISCARD/ : { *(.note*) *(.comment) *(.eh_frame*) }
}
ASSERT(ADDR(.tracked) % 4096 == 0 && SIZEOF(.tracked) <= 4096, "the section .tracked must fit in one page")
